version: "3.13"
x-common: &common
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: 3}
services:
  web:
    <<: *common
    image: nginx:${TAG:-1.25}
    command: ["nginx", "-g", "daemon off;"]
    entrypoint: /entry.sh --flag "a b"
    environment:
      A: 1
      B: "two"
      C:
      D: "true"
      HOSTVAR:
    env_file: [a.env]
    labels:
      - com.example.a=1
      - com.example.b
    hostname: "{{.Node.Hostname}}"
    domainname: x.y
    user: "1000:1000"
    working_dir: /srv
    stdin_open: true
    tty: true
    stop_signal: SIGQUIT
    stop_grace_period: 1m30s
    init: true
    read_only: true
    isolation: default
    cap_add: [NET_ADMIN, SYS_TIME]
    cap_drop: [ALL]
    dns: 8.8.8.8
    dns_search: [a.com, b.com]
    extra_hosts:
      - "h1:10.0.0.1"
      - "h2:::1"
    sysctls:
      net.core.somaxconn: 1024
    ulimits:
      nproc: 65535
      nofile: {soft: 20000, hard: 40000}
    healthcheck:
      test: curl -f http://localhost
      interval: 10s
      timeout: 5s
      retries: 3
      start_period: 30s
      start_interval: 2s
    networks:
      front: {aliases: [w, www], driver_opts: {a: b}}
      back:
    ports:
      - "8080:80"
      - "9000-9002:9000-9002/udp"
      - target: 443
        published: 8443
        mode: host
        protocol: tcp
      - 3000
      - "127.0.0.1:8001:8001"
    volumes:
      - data:/data
      - ./conf:/conf:ro
      - /abs:/abs:rw,rshared
      - /anon
      - type: tmpfs
        target: /tmp
        tmpfs: {size: 1000, mode: 0770}
      - type: bind
        source: ~/x
        target: /x
        bind: {propagation: rslave}
      - type: volume
        source: named
        target: /n
        volume: {nocopy: true, subpath: s}
    secrets:
      - s1
      - {source: s2, target: sec, uid: "5", gid: "6", mode: 0400}
    configs:
      - c1
      - {source: c2, target: /etc/c2, mode: 0440}
    oom_score_adj: 100
    depends_on: [db]
    expose: [80]
    restart: always
    container_name: w
    tmpfs: [/run]
    deploy:
      mode: replicated
      replicas: 3
      endpoint_mode: vip
      labels: {dl: "1"}
      update_config: {parallelism: 2, delay: 10s, failure_action: rollback, monitor: 5s, max_failure_ratio: 0.3, order: start-first}
      rollback_config: {parallelism: 1, delay: 3s}
      resources:
        limits: {cpus: "0.5", memory: 50M, pids: 100}
        reservations: {cpus: '0.25', memory: 20M, generic_resources: [{discrete_resource_spec: {kind: gpu, value: 2}}]}
      restart_policy: {condition: on-failure, delay: 5s, max_attempts: 3, window: 120s}
      placement:
        constraints: [node.role==manager]
        preferences: [{spread: node.labels.zone}]
        max_replicas_per_node: 2
  db:
    image: postgres
    deploy: {mode: global}
    networks: [back]
    environment: [PGDATA=/x, EMPTY=, UNSET]
  job:
    image: busybox
    deploy: {mode: replicated-job, replicas: 4}
    restart: on-failure:4
    healthcheck: {disable: true}
  gj:
    image: busybox
    command: sh -c "echo $$HOME"
    deploy: {mode: global-job}
    networks: {hostnet: }
    x-foo: bar
networks:
  front:
    driver: overlay
    driver_opts: {encrypted: "true"}
    attachable: true
    internal: true
    labels: {l: n}
    ipam: {driver: default, config: [{subnet: 10.5.0.0/16}]}
  back: {}
  hostnet: {external: true, name: host}
  unused: {}
volumes:
  data: {driver: local, driver_opts: {type: nfs}, labels: {v: l}}
  named: {name: realname}
secrets:
  s1: {file: ./s1.txt, labels: {sl: 1}}
  s2: {external: true, name: real_s2}
  s3: {file: ./s1.txt, template_driver: golang}
configs:
  c1: {file: ./c1.txt}
  c2: {external: {name: real_c2}}
  c3: {file: ./c1.txt, template_driver: golang, name: "c3-${TAG:-x}"}
x-top: {a: 1}
