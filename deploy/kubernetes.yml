# A cluster of three nodes that is one server: any pod takes any client (docs/cluster.md).
#
#   helios cluster certs --out certs --nodes helios-0,helios-1,helios-2
#   mv certs/ca-key.pem …    # somewhere safe: later nodes need it
#   kubectl create secret generic helios-certificates --from-file=certs
#   kubectl create secret generic helios-administrator --from-literal=password=…
#   kubectl apply -f deploy/kubernetes.yml
#   kubectl exec helios-0 -- helios cluster status
#
# To grow: add the certificates of the new pods to the secret and their names to `peers`, then raise `replicas`.
# To shrink, one pod at a time and not below two: lower `replicas`, run `helios cluster remove NAME`, take the pod out
# of `peers`, and delete its volume claim. Until it is removed, it counts as a failed node.
apiVersion: v1
kind: ConfigMap
metadata: { name: helios }
data:
  # An API key or password belongs in a Secret, and from there into the environment.
  helios.toml: |
    [gateway]
    listen = "0.0.0.0:8080"
    # The names under which clients reach the server.
    hosts = ["helios.default.svc", "helios.default.svc.cluster.local"]
    # Name the ingress controller, or its clients share the limits of one address. Any pod in this range can forge
    # the address of a client.
    # trusted_proxies = ["10.0.5.0/24"]

    [store]
    data_dir = "/data"

    # The default place of backups is read-only here.
    # [backup]
    # to = "s3://bucket/helios"

    [cluster]
    raft = true
    listen = "0.0.0.0:7001"
    peers = [
      "helios-0:helios-0.helios-nodes:7001",
      "helios-1:helios-1.helios-nodes:7001",
      "helios-2:helios-2.helios-nodes:7001",
    ]

    [telemetry]
    listen = "0.0.0.0:9100"
    # Keeps /metrics off the port for clients. Port 9100 still has it.
    metrics = false
---
# For clients.
apiVersion: v1
kind: Service
metadata: { name: helios }
spec:
  selector: { app: helios }
  ports: [{ name: http, port: 8080 }]
---
# For the nodes among each other, which must find each other before they are ready.
apiVersion: v1
kind: Service
metadata: { name: helios-nodes }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: helios }
  ports: [{ name: nodes, port: 7001 }]
---
# A majority stays when machines are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: helios }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: helios } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: helios }
spec:
  replicas: 3
  serviceName: helios-nodes
  # A new cluster begins once all its nodes run.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: helios } }
  template:
    metadata:
      labels: { app: helios }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "9100" }
    spec:
      terminationGracePeriodSeconds: 65
      securityContext: { runAsUser: 1001, runAsGroup: 1001, fsGroup: 1001, runAsNonRoot: true }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: helios } }
      containers:
        - name: helios
          image: helios
          args: [serve, --config, /etc/helios/helios.toml]
          env:
            - name: HELIOS__CLUSTER__NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: HELIOS__CLUSTER__TLS__CA, value: /certificates/ca.pem }
            - { name: HELIOS__CLUSTER__TLS__CERT, value: /certificates/$(HELIOS__CLUSTER__NODE).pem }
            - { name: HELIOS__CLUSTER__TLS__KEY, value: /certificates/$(HELIOS__CLUSTER__NODE)-key.pem }
            - { name: HELIOS_CLUSTER_CERTS, value: /certificates }
            - { name: HELIOS_ADMIN_USER, value: admin }
            - name: HELIOS_ADMIN_PASSWORD
              valueFrom: { secretKeyRef: { name: helios-administrator, key: password } }
          ports:
            - { name: http, containerPort: 8080 }
            - { name: nodes, containerPort: 7001 }
            - { name: metrics, containerPort: 9100 }
          # The port for metrics is that of the node; the others lead to the leader.
          # Reading a large store takes its time: only a process that does not answer is ended.
          startupProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 10, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /ready, port: metrics }, periodSeconds: 2, timeoutSeconds: 2 }
          # New connections arrive until the pod has left the Service everywhere. Needs Kubernetes 1.30.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/helios }
            - { name: certificates, mountPath: /certificates }
            - { name: tmp, mountPath: /tmp }
      volumes:
        # For CPU profiles, and to verify encrypted backups.
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: helios } }
        - { name: certificates, secret: { secretName: helios-certificates, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
