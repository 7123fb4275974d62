# One organization's replica, with the etcd gateway as a sidecar. docs/operate/kubernetes.md has the commands that create
# the ConfigMaps and Secrets below. Before you apply this file, set the image and review the size of the data volume.
#
# No container runs `loyald --init`, because an empty volume may belong to a replica that has voted and lost its disk.
# An operator runs that command once, while the init container holds the pod.
apiVersion: v1
kind: Service
metadata:
  name: loyalkv
  labels: &labels
    app.kubernetes.io/name: loyalkv
spec:
  # The other organizations' replicas and all clients connect here. The ports must be those in cluster.toml.
  type: LoadBalancer
  externalTrafficPolicy: Local
  # The replica becomes ready only after its peers have connected to it.
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - {name: peer, port: 7400, targetPort: peer}
    - {name: client, port: 7500, targetPort: client}
---
apiVersion: v1
kind: Service
metadata:
  name: loyalkv-gateway
  labels: &labels
    app.kubernetes.io/name: loyalkv
spec:
  # While the replica in this pod recovers, the pod is not ready, but the gateway works with the other replicas.
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - {name: etcd, port: 2379, targetPort: etcd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: loyalkv
  labels: &labels
    app.kubernetes.io/name: loyalkv
spec:
  # Never more than 1: two processes with the same key contradict each other's votes.
  replicas: 1
  serviceName: loyalkv
  # With the default policy, a pod that is not ready would block the update that repairs it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
      annotations:
        kubectl.kubernetes.io/default-container: replica
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}

      initContainers:
        # Keeps the replica from starting while the ConfigMap loyalkv-hold exists, so that an operator can work on the
        # data directory with `kubectl exec`.
        - name: hold
          image: &image registry.example/loyalkv:0.8.0
          command:
            - sh
            - -c
            - |
              if [ "$POD_NAME" = "${POD_NAME%-0}" ]; then
                echo "$POD_NAME would use the key of the first pod; scale the StatefulSet back to 1" >&2
                exit 1
              fi
              trap 'exit 143' TERM
              [ ! -e /run/hold/reason ] || echo "waiting until the ConfigMap loyalkv-hold is deleted"
              while [ -e /run/hold/reason ]; do sleep 1; done
              grep -Eq '^\s*experiments\s*=\s*true' /etc/loyalkv/cluster.toml && allowed=true || allowed=false
              if [ "$allowed" != "$EXPERIMENTS" ]; then
                echo "EXPERIMENTS is $EXPERIMENTS, but cluster.toml has experiments = $allowed; make them equal" >&2
                exit 1
              fi
          env:
            # Set it to "true" for a cluster that allows fault injection. Never in production.
            - {name: EXPERIMENTS, value: "false"}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          securityContext: &unprivileged
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 4Gi}
          volumeMounts:
            - {name: hold, mountPath: /run/hold, readOnly: true}
            - {name: config, mountPath: /etc/loyalkv, readOnly: true}
            - {name: replica-key, mountPath: /run/keys, readOnly: true}
            - {name: data, mountPath: /var/lib/loyalkv}

      containers:
        - name: replica
          image: *image
          command:
            - loyald
            - --config=/etc/loyalkv
            - --key=/run/keys/replica.key
            - --data=/var/lib/loyalkv
            - "--listen=::"
            # Only for a replica that a membership change adds:
            # - --join=/etc/loyalkv/join.toml
          ports:
            - {name: peer, containerPort: 7400}
            - {name: client, containerPort: 7500}
          # The HTTP port is on loopback, where the kubelet's own HTTP probes cannot reach it. Without --fail, curl
          # accepts any status, so a replica without a quorum (503) is not restarted. One that does not respond is.
          startupProbe:
            exec: &responds
              command: [curl, -sS, --noproxy, "*", --max-time, "8", "http://127.0.0.1:7600/health"]
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 720  # one hour, because the port opens only after the log has been replayed
          livenessProbe:
            exec: *responds
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [curl, -sS, --noproxy, "*", --max-time, "8", --fail-with-body, "http://127.0.0.1:7600/health"]
            periodSeconds: 10
            timeoutSeconds: 10
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: *unprivileged
          # There is no CPU limit, because a throttled primary stalls the whole cluster until it is replaced.
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 4Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/loyalkv, readOnly: true}
            - {name: replica-key, mountPath: /run/keys, readOnly: true}
            - {name: data, mountPath: /var/lib/loyalkv}

        - name: gateway
          image: *image
          command:
            - loyal-gateway
            - --cluster=/etc/loyalkv
            - --key=/run/keys/gateway.key
            - --cache-dir=/var/cache/loyalkv
            - --listen=0.0.0.0:2379  # [::]:2379 if pods have IPv6 addresses
            - --cert-file=/run/tls/tls.crt
            - --key-file=/run/tls/tls.key
            - --trusted-ca-file=/run/tls/ca.crt
            # etcd's member list has the name that the client used, such as that of the Service. If applications also
            # use gateways outside this Service, list them all with --gateway-urls and --advertise-url.
          ports:
            - {name: etcd, containerPort: 2379}
          # The probes present the gateway's own certificate. /version needs no quorum, and /health does.
          livenessProbe:
            exec:
              command: [curl, -sS, --noproxy, "*", --max-time, "8", --insecure, --cert, /run/tls/tls.crt,
                        --key, /run/tls/tls.key, "https://127.0.0.1:2379/version"]
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [curl, -sS, --noproxy, "*", --max-time, "8", --insecure, --cert, /run/tls/tls.crt,
                        --key, /run/tls/tls.key, --fail-with-body, "https://127.0.0.1:2379/health"]
            periodSeconds: 10
            timeoutSeconds: 10
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: *unprivileged
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/loyalkv, readOnly: true}
            - {name: gateway-key, mountPath: /run/keys, readOnly: true}
            - {name: gateway-tls, mountPath: /run/tls, readOnly: true}
            - {name: gateway-cache, mountPath: /var/cache/loyalkv}

      # A Secret's files belong to root and to the fsGroup. The programs refuse a key with the default mode, 0644.
      volumes:
        - name: hold
          configMap: {name: loyalkv-hold, optional: true}
        - name: config
          configMap: {name: loyalkv}
        - name: replica-key
          secret: {secretName: loyalkv-replica-key, defaultMode: 0440}
        - name: gateway-key
          secret: {secretName: loyalkv-gateway-key, defaultMode: 0440}
        - name: gateway-tls
          secret: {secretName: loyalkv-gateway-tls, defaultMode: 0440}

  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}  # see docs/operate/disk-space.md
    # The membership changes that the gateway has seen. They must outlive the pod, because cluster.toml lists only the
    # original replicas.
    - metadata: {name: gateway-cache}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
