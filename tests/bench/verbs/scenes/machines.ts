/** Commands that add, change and remove machines. */
import type { Scene } from "../scene.ts";
import { BACKUP } from "./data.ts";
import { CLUSTER, SECOND_MACHINE } from "./start.ts";

/** Starts an SSH server on the second machine, and gives `ssh` its key. */
const SSH_SERVER = `mkdir -p /run/sshd $ROOT/bin
  /usr/sbin/sshd -f /dev/null -h $GIT_FOLDER/host -o PidFile=none -o StrictModes=no \\
    -o AuthorizedKeysFile=$GIT_FOLDER/key.pub -o "SetEnv=PATH=$PATH FLEET_HOST=$FLEET_HOST"
  options="-F none -i $GIT_FOLDER/key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
  printf '#!/bin/sh\\nexec /usr/bin/ssh %s "$@"\\n' "$options" >$ROOT/bin/ssh
  chmod +x $ROOT/bin/ssh`;

export const NODES: Scene = {
  name: "nodes",
  needs: [SECOND_MACHINE],
  steps: [
    { fleet: "node promote h2" },
    { run: "eventually 'fleet node ls | grep h2.*Reachable'" },
    { fleet: "node demote h2" },
    { run: "eventually '! fleet node ls | grep h2.*eachable'" },
    { fleet: "network wireguard on" },
    { fleet: "network wireguard status", reads: true, mayReport: true },
    { fleet: "network wireguard off --yes" },
    // An encrypted network needs a kernel with ESP, so this is the time until the refusal.
    { fleet: "network rotate-keys", mayReport: true },
    { fleet: "ca --rotate -q", peer: "docker swarm ca --rotate -q", note: "a new root" },
    { fleet: "node rename h2 second" },
    { fleet: "leave --yes", on: "h2" },
    { fleet: "node rm --force --yes second" },
    { run: SSH_SERVER, on: "h2" },
    { fleet: "machine add --no-install root@$H2" },
    { fleet: "machine env h2", reads: true },
    { fleet: "ssh h2 true", peer: "ssh root@$H2 true", reads: true },
    { fleet: "machine rm --yes h2" },
  ],
};

export const MANAGER: Scene = {
  name: "manager",
  needs: [CLUSTER],
  steps: [
    { fleet: "recover --yes" },
    { run: "ip address add ${H1%.*}.201/24 dev eth0" },
    { fleet: "address --yes ${H1%.*}.201" },
    { run: "fleet address --yes $H1" },
    { run: "fleet update --autolock=true; fleet unlock-key -q >$ROOT/unlock-key" },
    { run: "docker swarm update --autolock=true", on: "peer" },
    { fleet: "unlock-key", peer: "docker swarm unlock-key", reads: true },
    {
      run: "for verb in kill start; do fleet lab $verb --name $LAB --only agent h1; done",
      on: "outside",
    },
    { fleet: "unlock <$ROOT/unlock-key" },
    { run: "eventually fleet update --autolock=false" },
    { fleet: "registry logout $REGISTRY" },
    { run: "fleet registry login -u $REGISTRY_USER --password-stdin $REGISTRY <$ROOT/password" },
    // The lab loses track of the new agent's process, so no later step can stop it alone.
    { fleet: "upgrade --yes --unsigned --from $EXECUTABLE" },
  ],
};

/** Ends the cluster, so it is the last scene. */
export const LOST_CLUSTER: Scene = {
  name: "lost-cluster",
  needs: [BACKUP],
  steps: [
    // The cluster's last saved state can still have the services of earlier scenes.
    { run: "fleet stack backup shop" },
    { run: "fleet lab kill --name $LAB h1", on: "outside" },
    { run: "docker compose down", on: "peer" },
    { run: "fleet leave --force --yes || true", on: "h2" },
    {
      fleet: "restore --yes --advertise-addr $H2 --password-file $ROOT/password $ROOT/backups",
      on: "h2",
      peer: "restic restore latest --target / && docker compose up -d",
    },
  ],
};

export const LAB: Scene = {
  name: "lab",
  needs: [],
  smallOnly: true,
  steps: [
    {
      fleet: "agent --data-dir $ROOT/agent --socket $ROOT/agent.sock --docker-host $PEER_ENGINE",
      on: "peer",
      until: "agent.sock",
    },
    ...[
      "up --hosts 2 --ui --engine $ENGINE",
      "status",
      "env h1",
      "open",
      "exec h1 -- true",
      "cut h1 h2",
      "heal h1 h2",
      "net",
      "pause h2",
      "resume h2",
      "address h2",
      "kill h2",
      "start h2",
      "down",
      "demo",
    ].map((line) => ({
      fleet: line.replace(/^\w+/, "lab $& --name $$LAB-own"),
      on: "outside" as const,
    })),
  ],
};
