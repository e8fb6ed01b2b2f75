# Moves the group departure-board back to noon of February 14, so that it reads all later departures again. Stop its consumers
# first. To undo it: kubectl sluice replay undo board-from-noon -n sluice-demo
apiVersion: sluice.dev/v1alpha1
kind: ReplayJob
metadata:
  name: board-from-noon
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  mode: Rewind
  rewind:
    group: departure-board
    to:
      time: "2013-02-14T12:00:00-05:00"
    waitForInactiveSeconds: 600
