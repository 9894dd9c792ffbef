# The CSI driver of pmsApp. docs/KUBERNETES.md says what to do before: import the image, and make the ConfigMap and the
# Secret "pmsapp" in the namespace "pmsapp".
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.pmsapp.app
spec:
  attachRequired: true # only this keeps a second node from writing to a volume
  podInfoOnMount: false
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pmsapp-csi-controller
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pmsapp-csi-controller
  labels:
    app.kubernetes.io/name: pmsapp-csi
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes, pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, volumeattributesclasses]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list, watch, update]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pmsapp-csi-controller
  labels:
    app.kubernetes.io/name: pmsapp-csi
subjects:
  - kind: ServiceAccount
    name: pmsapp-csi-controller
    namespace: pmsapp
roleRef:
  kind: ClusterRole
  name: pmsapp-csi-controller
  apiGroup: rbac.authorization.k8s.io
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pmsapp-csi-controller
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pmsapp-csi-controller
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
subjects:
  - kind: ServiceAccount
    name: pmsapp-csi-controller
    namespace: pmsapp
roleRef:
  kind: Role
  name: pmsapp-csi-controller
  apiGroup: rbac.authorization.k8s.io
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pmsapp-csi-controller
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
    app.kubernetes.io/component: controller
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: pmsapp-csi
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pmsapp-csi
        app.kubernetes.io/component: controller
    spec:
      serviceAccountName: pmsapp-csi-controller
      priorityClassName: system-cluster-critical
      tolerations: # when its node dies, the controller starts elsewhere after half a minute
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
      containers:
        - name: driver
          image: localhost/pmsapp-csi:0.9.0
          args: [csi, controller, --socket=unix:///csi/csi.sock]
          env:
            - name: PMSAPP_API
              valueFrom:
                configMapKeyRef: {name: pmsapp, key: api}
            - name: PMSAPP_TOKEN_FILE
              value: /token/token
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: token, mountPath: /token, readOnly: true}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
        # A call may take a minute, so that it outlasts the election of a leader.
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=60s
            - --default-fstype=ext4
            - --extra-create-metadata
            - --immediate-topology=false # pmsApp chooses where replicas go, unless a pod has a node already
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=60s
            - --default-fstype=ext4
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --resize-timeout=60s
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - name: socket
          emptyDir: {}
        - name: token
          secret:
            secretName: pmsapp
---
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
      hostPID: true # process 1 has to be the host's, for --enter
      tolerations:
        - operator: Exists
      containers:
        - name: driver
          image: localhost/pmsapp-csi:0.9.0
          args:
            - csi
            - node
            - --enter=1
            - --socket=unix:///var/lib/kubelet/plugins/csi.pmsapp.app/csi.sock
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: PMSAPP_API
              valueFrom:
                configMapKeyRef: {name: pmsapp, key: api}
            - name: PATH # the last directory is that of NixOS
              value: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/run/current-system/sw/bin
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
        - name: plugin # the driver uses this directory, too, at its place on the host
          hostPath: {path: /var/lib/kubelet/plugins/csi.pmsapp.app, type: DirectoryOrCreate}
        - name: registration
          hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}
