title: Something is broken
aim: find the cause in a swarm that you do not know
vary:
  cause: [firewall, mtu, label, addresses]
  home, culprit: [node-1, node-2, node-3]
  service, bystander: [shop, blog, wiki, news, forum, atlas]
  client: [otter, heron, badger, lynx, marten]
  net: [harbor, garden, market, studio, campus]
  mtu: [1300, 1320, 1340, 1360, 1380, 1400]
  octet: 20-98
  label: [disk, zone, rack, tier]
hints:
  - Go from the top down. Do all tasks run? Does the name resolve? Does a small ping reach each task? Does a large one?
  - docker service ps --no-trunc <<service>> says why a task waits. shoal ps has the address of each task, and shoal trace shows where a packet ends.
  - "You cannot change the LAN. But you can drain a host, correct a label, and move a service to a new overlay: docker service update --network-add NEW --network-rm OLD. Its client needs the new overlay, too."
cluster:
  containers:
    <<bystander>>: {on: <<culprit>>, image: nginx}
  timeline:
    - {do: exec, container: <<bystander>>, command: [touch, /tmp/orders]}
    - {only: firewall, do: create-network, on: <<home>>, name: <<net>>, network: &wide {subnet: 10.<<octet>>.0.0/24}}
    - {only: mtu, do: create-network, on: <<home>>, name: <<net>>, network: *wide}
    - {only: label, do: create-network, on: <<home>>, name: <<net>>, network: *wide}
    - {only: addresses, do: create-network, on: <<home>>, name: <<net>>, network: {subnet: 10.<<octet>>.0.0/29}}
    - {do: run, name: <<client>>, container: {on: <<home>>, network: <<net>>}}
    - {only: firewall, do: partition, on: [<<culprit>>], planes: [data], for: 1h, id: hidden}
    - {only: mtu, do: mtu, mtu: <<mtu>>, for: 1h, id: hidden}
    - {only: label, do: update-node, node: <<culprit>>, labels: {node.labels.<<label>>: fast}}
    - {only: firewall, do: create-service, on: <<home>>, name: <<service>>, service: &plain {image: nginx, replicas: 3, network: <<net>>}}
    - {only: mtu, do: create-service, on: <<home>>, name: <<service>>, service: *plain}
    - {only: addresses, do: create-service, on: <<home>>, name: <<service>>, service: *plain}
    - only: label
      do: create-service
      on: <<home>>
      name: <<service>>
      service: {image: nginx, replicas: 3, network: <<net>>, constraints: [node.labels.<<label>>==fast]}
    - {at: 3s, do: exec, container: <<client>>, command: ["true"]}
facts:
  cause: What is the cause? Write one word of the table in README.md.
  evidence: What shows it? The table says what to write for your cause.
readable: [evidence]
checks:
  - name: The cause
    points: 2
    conditions:
      - {why: This is not the cause., hint: "Which observation would be different if it were?", fact: cause, is: <<cause>>}
  - name: The evidence
    points: 2
    after: [The cause]
    conditions:
      - only: firewall
        why: &unproven This evidence does not fit your swarm.
        hint: &unproven-hint Measure it there.
        fact: evidence
        is: <<culprit>>
      - {only: mtu, why: *unproven, hint: *unproven-hint, fact: evidence, is: <<mtu>>}
      - {only: label, why: *unproven, hint: *unproven-hint, fact: evidence, is: node.labels.<<label>>}
      - {only: addresses, why: *unproven, hint: *unproven-hint, fact: evidence, is: 10.<<octet>>.0.0/29}
  - name: It is repaired
    points: 3
    conditions:
      - why: <<service>> must keep its three replicas.
        hint: With fewer, you hide the symptom, and the cause stays.
        inspect: {service: <<service>>, field: Spec.Mode.Replicated.Replicas}
        is: 3
      - why: <<service>> must keep its constraints.
        hint: Its owner has chosen them, so repair what is around it.
        only: label
        inspect: {service: <<service>>, field: Spec.TaskTemplate.Placement.Constraints}
        is: '["node.labels.<<label>>==fast"]'
      - only: firewall
        why: &unbound <<service>> must keep its constraints, and it had none.
        hint: &unbound-hint Its owner wants it to run on any host that works.
        inspect: &constraints {service: <<service>>, field: Spec.TaskTemplate.Placement.Constraints}
        is: ""
      - {only: mtu, why: *unbound, hint: *unbound-hint, inspect: *constraints, is: ""}
      - {only: addresses, why: *unbound, hint: *unbound-hint, inspect: *constraints, is: ""}
      - {why: <<client>> must run on <<home>>., inspect: {container: <<client>>, on: <<home>>, field: State.Running}, is: true}
      - why: <<client>> must ask the service by its name, without --add-host.
        inspect: {container: <<client>>, field: HostConfig.ExtraHosts}
        is: ""
      - why: <<client>> must have no address for <<service>> in /etc/hosts.
        steps:
          - {do: exec, container: <<client>>, command: [sh, -c, "! grep <<service>> /etc/hosts"]}
      - why: <<service>> must have three running tasks, and answer each large request of <<client>>.
        hint: A repair must remove the cause; a restart does not.
        steps:
          - {only: firewall, do: partition, on: [<<culprit>>], planes: [data], for: 5m}
          - {only: mtu, do: mtu, mtu: <<mtu>>, for: 5m}
          - {do: expect, service: <<service>>, running: 3, converged: true, within: 30s}
          - {do: exec, container: <<client>>, command: [sleep, "1"]}
          # Requests of 2 KiB. Three would reach each task behind a virtual address, but dnsrr chooses by chance.
          - do: exec
            container: <<client>>
            command:
              - sh
              - -c
              - >-
                long=xxxx; for n in 1 2 3 4 5 6 7 8 9; do long=$long$long; done;
                for n in 1 2 3 4 5; do for m in 1 2 3 4; do timeout 3 wget -qO /tmp/page "<<service>>/?$long" || exit 1; done; done
  - name: Nothing else is harmed
    points: 1
    needs: [It is repaired]
    conditions:
      - why: <<bystander>> must keep running, with its file /tmp/orders.
        hint: Was it stopped or replaced? It had nothing to do with the problem.
        steps:
          - {do: exec, container: <<bystander>>, command: [cat, /tmp/orders]}
      - why: Each host without a fault must still take tasks.
        hint: A drained host hides the symptom, and all other services lose it.
        steps:
          - only: firewall
            do: create-service
            name: check-hosts
            service: {image: nginx, mode: global, constraints: [node.hostname!=<<culprit>>]}
          - {only: mtu, do: create-service, name: check-hosts, service: &global {image: nginx, mode: global}}
          - {only: label, do: create-service, name: check-hosts, service: *global}
          - {only: addresses, do: create-service, name: check-hosts, service: *global}
          - {only: firewall, do: expect, service: check-hosts, running: 2, within: 10s}
          - {only: mtu, do: expect, service: check-hosts, running: 3, within: 10s}
          - {only: label, do: expect, service: check-hosts, running: 3, within: 10s}
          - {only: addresses, do: expect, service: check-hosts, running: 3, within: 10s}
          - {do: remove-service, service: check-hosts}
