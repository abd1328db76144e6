# Scales the workers of kubernetes.yaml with KEDA, so that a delivery should wait for a slot
# for a minute at most. Prometheus must scrape relays and workers. Remove `replicas` from the
# Deployment waybill-worker, because each `kubectl apply` would set it again.
#
# In the query, replace each job="waybill", cluster="", namespace="" with the labels of this
# installation. Leave a label empty if your scrape doesn't add it. Until they match, the query
# has no result, so KEDA reports an error instead of scaling by another installation's backlog.
#
#   predicted wait = ready deliveries × seconds per run / slots
#   needed slots   = busy slots + ready deliveries × seconds per run / 60 seconds
#   workers        = needed slots / 20, which is --slots of one worker
#
# For example, 6,000 ready deliveries with runs of 0.5 s, and 20 busy slots, need 20 + 50 slots:
# 4 workers. Paused receivers have no ready deliveries. A receiver without a run in the last 30
# minutes counts with 1 s.
#
# Deliveries that wait for a rate, a concurrency, the order of their key or a failed delivery are
# not ready. So such a backlog adds only the workers that its limits can use.
#
# A stop loses no delivery, because workers finish their runs or release them.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: waybill-worker
spec:
  scaleTargetRef: {name: waybill-worker}
  minReplicaCount: 2
  maxReplicaCount: 20 # what your destinations and the database can serve
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        threshold: "20"
        ignoreNullValues: "false" # without metrics, the number of workers stays
        query: |
          max(waybill_slots{job="waybill", cluster="", namespace="", state="busy"}) + sum(
            max by (receiver) (waybill_ready{job="waybill", cluster="", namespace=""}) * (
              sum by (receiver) (rate(waybill_run_seconds_sum{job="waybill", cluster="", namespace=""}[30m]))
                / (sum by (receiver) (rate(waybill_run_seconds_count{job="waybill", cluster="", namespace=""}[30m])) > 0)
              or max by (receiver) (waybill_ready{job="waybill", cluster="", namespace=""}) * 0 + 1
            )
          ) / 60
