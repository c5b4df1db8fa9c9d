# Traefik with its chart's strategy, probes and grace period, and so without a preStop hook.
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: sites}
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector: {matchLabels: {app.kubernetes.io/name: traefik}}
  template:
    metadata: {labels: {app.kubernetes.io/name: traefik}}
    spec:
      serviceAccountName: traefik
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app.kubernetes.io/name: traefik}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: traefik
          image: ferrolb.local/traefik:1
          args:
            - --entrypoints.web.address=:8000
            - --providers.kubernetesingress.namespaces=sites
            - --providers.kubernetesingress.allowemptyservices=true
            - --providers.kubernetesingress.allowexternalnameservices=true
            - --ping
            - --global.checknewversion=false
          # All nodes share the CPUs, and Traefik is the first to fall behind while one boots.
          env: [{name: GOMAXPROCS, value: "1"}, {name: GOGC, value: "400"}]
          resources: {requests: {cpu: 200m}}
          ports: [{name: http, containerPort: 8000}]
          readinessProbe:
            httpGet: {path: /ping, port: 8080}
            failureThreshold: 1
            initialDelaySeconds: 2
            periodSeconds: 10
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /ping, port: 8080}
            failureThreshold: 3
            initialDelaySeconds: 2
            periodSeconds: 10
            timeoutSeconds: 2
