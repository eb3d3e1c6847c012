# A cluster of three nodes on Kubernetes. Dockerfile says how to make the image.
#
#   tidelock key new cluster.key
#   kubectl create secret generic tidelock --from-file=cluster.key
#   kubectl apply -f statefulset.yaml
#   kubectl wait --for=jsonpath='{.status.phase}'=Running pod/tidelock-0 --timeout=5m
#   kubectl exec tidelock-0 -- tidelock init --timeout 5m   # once, by hand: a volume that is not mounted looks new too
#   kubectl rollout status statefulset/tidelock
#   kubectl exec tidelock-0 -- tidelock token add anna --role admin
#
# A node that has lost its volume joins again when it is invited. For node 3, which is tidelock-2:
#
#   kubectl exec tidelock-0 -- tidelock members remove 3
#   kubectl exec tidelock-0 -- tidelock members add 3=tidelock-2.tidelock-nodes:7301
#   kubectl delete pod tidelock-2
#   kubectl exec tidelock-0 -- tidelock members promote 3 --timeout 600000
#
# To scale up, invite the node first. It may have a new volume, or the one that scaling down has left. Do not change --cluster.
#
#   kubectl exec tidelock-0 -- tidelock members add 4=tidelock-3.tidelock-nodes:7301
#   kubectl scale statefulset/tidelock --replicas=4
#   kubectl exec tidelock-0 -- tidelock members promote 4 --timeout 600000
#
# To scale down, demote the last node first, so that the majority does not depend on it:
#
#   kubectl exec tidelock-0 -- tidelock members demote 4
#   kubectl scale statefulset/tidelock --replicas=3
#   kubectl exec tidelock-0 -- tidelock members remove 4
#
# To back up:
#
#   kubectl exec tidelock-0 -- tidelock backup - > backup.snap

# The names of the nodes: tidelock-0.tidelock-nodes and so on.
apiVersion: v1
kind: Service
metadata:
  name: tidelock-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes find each other before any of them serves
  selector: { app: tidelock }
  ports: [{ name: tidelock, port: 7301 }]
---
# For clients: leads to the nodes that serve.
apiVersion: v1
kind: Service
metadata:
  name: tidelock
spec:
  selector: { app: tidelock }
  ports: [{ name: tidelock, port: 7301 }]
---
# Maintenance takes one node at a time, so that two always serve.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tidelock
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: tidelock } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidelock
spec:
  serviceName: tidelock-nodes
  replicas: 3 # update it after scaling, because kubectl apply sets it again
  podManagementPolicy: Parallel # all pods must start, although none is ready before tidelock init
  selector: { matchLabels: { app: tidelock } }
  template:
    metadata: { labels: { app: tidelock } }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 7301, runAsGroup: 7301, fsGroup: 7301, seccompProfile: { type: RuntimeDefault } }
      topologySpreadConstraints: # a machine that fails takes one node with it
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: tidelock } }
      containers:
        - name: tidelock
          image: tidelock
          imagePullPolicy: IfNotPresent
          # exec: the signal to end goes to the node. --http-host: the names of both services and of the pod, in each form that
          # the cluster's DNS resolves. They go into the node's certificate, too. On IPv6, use --listen '[::]:7301'.
          command:
            - sh
            - -c
            - >-
              exec tidelock start --id $((${HOSTNAME##*-} + 1)) --data /var/lib/tidelock --listen 0.0.0.0:7301
              --key /run/secrets/tidelock/cluster.key --http-host tidelock --machine /usr/share/tidelock/examples/kv.lua
              --cluster 1=tidelock-0.tidelock-nodes:7301,2=tidelock-1.tidelock-nodes:7301,3=tidelock-2.tidelock-nodes:7301
              --advertise ${HOSTNAME}.tidelock-nodes:7301 --join $TIDELOCK_TO --http-host tidelock-nodes
              $(for name in tidelock tidelock-nodes ${HOSTNAME}.tidelock-nodes; do for domain in '' .svc .svc.cluster.local; do
              echo --http-host $name.${POD_NAMESPACE:-default}$domain; done; done)
          env: # also for commands that are run in the container
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: TIDELOCK_CLUSTER_KEY, value: /run/secrets/tidelock/cluster.key }
            - { name: TIDELOCK_TO, value: 'tidelock-0.tidelock-nodes:7301,tidelock-1.tidelock-nodes:7301,tidelock-2.tidelock-nodes:7301' }
          ports: [{ name: tidelock, containerPort: 7301 }]
          livenessProbe: # the process answers, also while it reads its log
            httpGet: { path: /livez, port: tidelock, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe: # it knows a leader, and its state is current
            httpGet: { path: /readyz, port: tidelock, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle: # the service sends clients elsewhere before the node ends
            preStop: { exec: { command: [sleep, '5'] } }
          resources: # without a limit of CPU: a node that is held up loses leadership
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/tidelock }
            - { name: key, mountPath: /run/secrets/tidelock, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp # backup and export keep a whole snapshot here
          emptyDir: {}
        - name: key
          secret: { secretName: tidelock, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
