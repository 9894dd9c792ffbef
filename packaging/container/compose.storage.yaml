# This turns the witness of compose.yaml into a storage node. Name its disks below, and save this file beside that one
# as compose.override.yaml, before the set-up. It is for Docker only: Podman remembers a device by its numbers, which
# may belong to another disk after a reboot.
services:
  pmsapp:
    user: "0:0"
    cap_add:
      # These are for the virtual address, and for the portmapper of NFS.
      - NET_ADMIN
      - NET_RAW
      - NET_BIND_SERVICE
      # The volume belongs to the image's own user.
      - CHOWN
      - DAC_OVERRIDE
      - FOWNER
    devices:
      # The set-up page offers /dev/pool1, /dev/pool2 and so on.
      # The container does not start while one of them is missing. After a disk has died or was plugged in again,
      # correct its line, keep the other numbers, and type: docker compose up -d --force-recreate
      - /dev/disk/by-id/DISK:/dev/pool1
      # A name with a colon, like that of a USB disk, needs this form, which Compose knows since late 2024:
      # - {source: "/dev/disk/by-id/usb-NAME-0:0", target: /dev/pool2, permissions: rw}
    # A node at all limits of SIZING.md needs this many open files. Docker's default is usually higher.
    # ulimits: {nofile: 131072}
    # A thin volume or a zvol needs the reports of the layer below it. Copy pmsapp-layers.service to /etc/systemd/system
    # of the host, type there "systemctl enable --now pmsapp-layers", and uncomment these lines.
    # volumes:
    #   - /run/pmsapp-layers:/run/pmsapp-layers:ro
    #   - /run/udev/data:/run/udev/data:ro
