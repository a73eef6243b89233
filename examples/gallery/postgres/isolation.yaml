# PostgreSQL's REPEATABLE READ is snapshot isolation: two transactions can each miss the other's write
# (G2-item). At READ COMMITTED, one transaction can even see a part of another (G-single). No fault is needed.
#   fails:   shoal play isolation.yaml
#   fails:   ISOLATION='read committed' shoal play isolation.yaml
#   passes:  ISOLATION=serializable shoal play isolation.yaml
title: The isolation of PostgreSQL's transactions
compose: ./compose.yaml
traffic: [{system: postgres, model: list-append, from: db, consistency: default, isolation: serializable, every: 5ms}]
lasts: 10s
