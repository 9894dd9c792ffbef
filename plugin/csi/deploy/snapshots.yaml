# Snapshots of volumes. They need the CustomResourceDefinitions and the snapshot controller of
# github.com/kubernetes-csi/external-snapshotter in the cluster, in version 8.6 or later. Apply this file after
# driver.yaml.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: pmsapp
driver: csi.pmsapp.app
deletionPolicy: Delete
---
# For snapshots of several volumes at one instant.
apiVersion: groupsnapshot.storage.k8s.io/v1
kind: VolumeGroupSnapshotClass
metadata:
  name: pmsapp
driver: csi.pmsapp.app
deletionPolicy: Delete
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pmsapp-csi-snapshotter
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pmsapp-csi-snapshotter
  labels:
    app.kubernetes.io/name: pmsapp-csi
rules:
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents/status]
    verbs: [update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents/status]
    verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pmsapp-csi-snapshotter
  labels:
    app.kubernetes.io/name: pmsapp-csi
subjects:
  - kind: ServiceAccount
    name: pmsapp-csi-snapshotter
    namespace: pmsapp
roleRef:
  kind: ClusterRole
  name: pmsapp-csi-snapshotter
  apiGroup: rbac.authorization.k8s.io
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pmsapp-csi-snapshotter
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
subjects:
  - kind: ServiceAccount
    name: pmsapp-csi-snapshotter
    namespace: pmsapp
roleRef:
  kind: Role
  name: pmsapp-csi-controller
  apiGroup: rbac.authorization.k8s.io
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pmsapp-csi-snapshotter
  namespace: pmsapp
  labels:
    app.kubernetes.io/name: pmsapp-csi
    app.kubernetes.io/component: snapshotter
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: pmsapp-csi
      app.kubernetes.io/component: snapshotter
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pmsapp-csi
        app.kubernetes.io/component: snapshotter
    spec:
      serviceAccountName: pmsapp-csi-snapshotter
      tolerations: # when its node dies, it starts elsewhere after half a minute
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
        - name: snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=60s
            - --extra-create-metadata
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - name: socket
          emptyDir: {}
        - name: token
          secret:
            secretName: pmsapp
