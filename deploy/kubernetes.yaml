# Relays and workers for all lanes.
#
#   kubectl create secret generic waybill --from-literal=store=postgres://… --from-literal=backend=redis://…
#   kubectl create -f deploy/kubernetes-migrate.yaml      # before each release; wait until it is complete
#   kubectl apply -f deploy/kubernetes.yaml
#
# Replace the image `waybill` by that of a tagged release, or by your own build of
# deploy/Dockerfile. Only Kubernetes and Prometheus should reach the admin port.
apiVersion: v1
kind: ConfigMap
metadata:
  name: waybill
data:
  receivers.yaml: |
    service: shop
    receivers:
      - key: crm.notify
        event: order.placed
        http: https://crm.example/hooks
      - key: mail.receipt
        event: order.placed
        lane: mail
        lease: 60s
        http: https://mail.example/send
---
# One relay is enough. The second one works while the first is restarted. A lane can have
# its own relays: bridge relay --lane mail.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: waybill-relay
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: waybill-relay}
  template:
    metadata:
      labels: {app.kubernetes.io/name: waybill-relay}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      terminationGracePeriodSeconds: 35 # the drain and 10 seconds
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: bridge
          image: waybill
          command: [bridge, relay, --all-lanes]
          env:
            - {name: WAYBILL_STORE, valueFrom: {secretKeyRef: {name: waybill, key: store}}}
            - {name: WAYBILL_BACKEND, valueFrom: {secretKeyRef: {name: waybill, key: backend}}}
            - {name: WAYBILL_RECEIVERS, value: /etc/waybill/receivers.yaml}
            - {name: WAYBILL_ADMIN, value: ":9090"}
            - {name: GOMEMLIMIT, value: 192MiB} # below the limit, so that Go frees the copies of large rows in time
          ports:
            - {name: admin, containerPort: 9090}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: receivers, mountPath: /etc/waybill, readOnly: true}
      volumes:
        - {name: receivers, configMap: {name: waybill}}
---
# The number of receivers that run at the same time is replicas × slots. A lane with a slow
# destination can have its own workers: worker --lane mail --slots 2.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: waybill-worker
spec:
  replicas: 4
  selector:
    matchLabels: {app.kubernetes.io/name: waybill-worker}
  template:
    metadata:
      labels: {app.kubernetes.io/name: waybill-worker}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      terminationGracePeriodSeconds: 70 # the drain and 10 seconds
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: worker
          image: waybill
          command: [worker, --slots, "20", --quarantine, --drain, 60s]
          env:
            - {name: WAYBILL_STORE, valueFrom: {secretKeyRef: {name: waybill, key: store}}}
            - {name: WAYBILL_BACKEND, valueFrom: {secretKeyRef: {name: waybill, key: backend}}}
            - {name: WAYBILL_RECEIVERS, value: /etc/waybill/receivers.yaml}
            - {name: WAYBILL_ADMIN, value: ":9090"}
          ports:
            - {name: admin, containerPort: 9090}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: receivers, mountPath: /etc/waybill, readOnly: true}
            - {name: tmp, mountPath: /tmp} # for the commands of receivers
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: receivers, configMap: {name: waybill}}
