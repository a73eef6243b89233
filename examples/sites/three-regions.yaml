# Six hosts in three regions: shoal up -d --sites examples/sites/three-regions.yaml
sites: {eu: 2, us: 2, asia: 2}
round_trips: three-regions.csv
links:
  - {bandwidth: 100mbit}
  - {between: [eu, asia], bandwidth: 20mbit}
machine_site: eu
etcd_site: eu
