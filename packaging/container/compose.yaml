# A witness of pmsApp. Load the image first: docker load -i pmsapp-node_amd64.tar
services:
  pmsapp:
    image: localhost/pmsapp-node:latest
    pull_policy: never
    container_name: pmsapp
    # The other nodes must reach this one at its own address, so published ports do not work. The set-up page gives
    # a witness port 7462 instead of 3260, which stays free for the iSCSI target of a NAS.
    network_mode: host
    restart: always
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    tmpfs: ["/tmp:mode=1777"]
    logging:
      driver: json-file
      options: {max-size: 10m}
    volumes:
      # This has the node's identity, its pmsapp.toml and the keys of the cluster. "down --volumes" deletes them,
      # which a node that was removed from its cluster needs before it can join again.
      - state:/var/lib/pmsapp

volumes:
  state:
    name: pmsapp
