# Three nodes with TLS. The pods start once their Secrets exist: see deploy/README.md.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: api, port: 7400}
---
# Gives each pod a name by which the others find it.
apiVersion: v1
kind: Service
metadata:
  name: quorate-peers
  labels: {app.kubernetes.io/name: quorate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before it has found the others
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: gossip, port: 7401}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  replicas: 3
  serviceName: quorate-peers
  podManagementPolicy: Parallel # the first pod is not ready without the others
  minReadySeconds: 10 # lets a restarted node catch up before the next one stops
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their variables would begin with QUORATE_, like settings
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # Preferred, so that it also starts on a single machine. In production, require it.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: quorate}
      containers:
        - name: quorate
          image: quorate:0.1.0-dev
          args:
            - serve
            - --name=$(POD_NAME)
            - --data=/var/lib/quorate/data # the volume's root may contain lost+found
            - --trust=/etc/quorate/$(POD_NAME)
            # Not the pod's DNS name, which may still resolve to its previous address.
            - --advertise=$(POD_IP)
            - --join=quorate-0.quorate-peers:7401,quorate-1.quorate-peers:7401,quorate-2.quorate-peers:7401
            - --bootstrap-expect=3
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          ports:
            - {name: api, containerPort: 7400}
            - {name: gossip, containerPort: 7401}
            - {name: gossip-udp, containerPort: 7401, protocol: UDP}
            - {name: peer, containerPort: 7402}
          # Probes need neither TLS nor credentials. A pod counts as started once all its replicas are full
          # and have caught up, for which it needs other pods. That holds back rolling updates and evictions;
          # refilling a lost disk may take hours. Readiness does not ask for it, or moving replicas could take
          # all pods out of the Service at once.
          startupProbe:
            httpGet: {path: "/readyz?sync", port: api}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 17280 # a day
          readinessProbe:
            httpGet: {path: /readyz, port: api}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /livez, port: api}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until the Service sends no new connections
          resources:
            requests: {cpu: 250m, memory: 1Gi} # enough for a trial; see "quorate plan"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: trust-0, mountPath: /etc/quorate/quorate-0, readOnly: true}
            - {name: trust-1, mountPath: /etc/quorate/quorate-1, readOnly: true}
            - {name: trust-2, mountPath: /etc/quorate/quorate-2, readOnly: true}
            - {name: trust-3, mountPath: /etc/quorate/quorate-3, readOnly: true}
            - {name: trust-4, mountPath: /etc/quorate/quorate-4, readOnly: true}
      # A StatefulSet cannot choose a Secret by pod, so each pod can read the keys of all nodes.
      volumes:
        - {name: trust-0, secret: {secretName: quorate-0, defaultMode: 0440}}
        - {name: trust-1, secret: {secretName: quorate-1, defaultMode: 0440}}
        - {name: trust-2, secret: {secretName: quorate-2, defaultMode: 0440}}
        - {name: trust-3, secret: {secretName: quorate-3, defaultMode: 0440, optional: true}}
        - {name: trust-4, secret: {secretName: quorate-4, defaultMode: 0440, optional: true}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
