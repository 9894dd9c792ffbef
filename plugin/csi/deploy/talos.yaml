# The node service for Talos. Apply this file after driver.yaml: it takes the place of the node service there. A host
# with Talos has no commands that mount volumes, so they are in this image, which Containerfile.talos makes. iscsiadm is
# that of Talos' extension iscsi-tools.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: pmsapp-csi-node
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
    app.kubernetes.io/component: node
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: pmsapp-csi
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pmsapp-csi
        app.kubernetes.io/component: node
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostNetwork: true # iscsid is reached by the host's network
      hostPID: true # the driver looks for iscsid among the host's processes
      tolerations:
        - operator: Exists
      containers:
        - name: driver
          image: pmsapp-csi-talos:0.9.0
          args:
            - csi
            - node
            - --socket=unix:///var/lib/kubelet/plugins/csi.pmsapp.app/csi.sock
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: PMSAPP_API
              valueFrom:
                configMapKeyRef: {name: pmsapp, key: api}
            - name: PATH
              value: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
          volumeMounts:
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            - {name: devices, mountPath: /dev}
          securityContext:
            privileged: true
        - name: registrar
          image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.17.0
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/csi.pmsapp.app/csi.sock
            - --timeout=60s # by default it exits if the driver of a busy node needs a second to answer
          volumeMounts:
            - {name: plugin, mountPath: /csi}
            - {name: registration, mountPath: /registration}
          securityContext:
            privileged: true # otherwise SELinux keeps it from the driver's socket and from kubelet's directories
      volumes:
        - name: kubelet # what the driver mounts here, the host and kubelet see, too
          hostPath: {path: /var/lib/kubelet, type: Directory}
        - name: devices
          hostPath: {path: /dev, type: Directory}
        - name: plugin # the driver uses this directory, too, at its place on the host
          hostPath: {path: /var/lib/kubelet/plugins/csi.pmsapp.app, type: DirectoryOrCreate}
        - name: registration
          hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}
