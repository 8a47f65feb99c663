controller-leases:
  8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11:
    holder: machine-0
    lease-acquired: 0s ago
    lease-expires: 1m0s
model-leases:
  8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11:
    mysql:
      holder: mysql/0
      lease-acquired: 10s ago
      lease-expires: 50s
    "no":
      holder: no/12
      lease-acquired: 0s ago
      lease-expires: 5s
  f00dcafe-0000-4000-8000-0123456789ab:
    mysql:
      holder: mysql/7
      lease-acquired: 4m59s ago
      lease-expires: 1s
