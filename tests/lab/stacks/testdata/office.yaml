version: "2.4"
x-base: &base
  image: busybox:latest
  stop_grace_period: 0s
  command: [httpd, -f, -h, /etc]

services:
  schema:
    <<: *base
    network_mode: none
    volumes: [tables:/tables]
    command: sh -c 'echo once >>/tables/runs; echo RESULT $$(ls /sys/class/net | grep -c eth)'
  store:
    <<: *base
    container_name: office-store
    depends_on: {schema: {condition: service_completed_successfully}}
    volumes: [tables:/tables:ro, ./uploads:/uploads]
    networks: {inner: {ipv4_address: 10.214.3.40}}
    ports: ["127.0.0.1:8371:80", ":8325:25"]
    healthcheck: {test: [CMD, "false"], interval: 2s, retries: 1}
    command: [httpd, -f, -h, /tables]
    cap_drop: [MKNOD]
    cpus: 0.5
    mem_limit: 96m
    pids_limit: 40
    read_only: true
    security_opt: ["no-new-privileges:true"]
    shm_size: 128m
    sysctls: [net.core.somaxconn=512]
    tmpfs: ["/scratch:uid=7"]
    ulimits: {nofile: {soft: 500, hard: 900}}
  tunnel:
    <<: *base
    container_name: office-tunnel
    cap_add: [NET_ADMIN]
    devices: [/dev/zero:/dev/tap]
    ipc: shareable
    networks: [inner]
    links: ["store:archive"]
    deploy: {placement: {constraints: [node.hostname==h2]}}
  fetcher:
    <<: *base
    network_mode: service:tunnel
    pid: service:tunnel
    ipc: service:tunnel
    env_file: office.env
    volumes: [./office.env:/office.env:ro]
    command:
      - sh
      - -c
      - |
        for name in store office-store archive 10.214.3.40; do
          until timeout 2 wget -qO- http://$$name/runs >>/seen; do sleep 1; done
        done
        until ping -c1 tunnel; do sleep 1; done
        echo RESULT $$GREETING $$(cat /seen /office.env /proc/1/comm)
        exec sleep 9999
  probe:
    <<: *base
    network_mode: host
    user: "7:8"
    restart: "no"
    command: sh -c 'echo RESULT $$(id -u) $$(ls -d /sys/class/net/docker0)'

networks:
  inner: {driver: bridge, ipam: {config: [{subnet: 10.214.3.0/24}]}}
volumes:
  tables:
