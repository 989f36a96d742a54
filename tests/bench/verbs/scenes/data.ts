/** Backups, clones, moves and standbys. */
import type { Scene } from "../scene.ts";
import { APP, SECOND_MACHINE } from "./start.ts";

export const BACKUP: Scene = {
  name: "backup",
  needs: [APP],
  steps: [
    {
      fleet: "volume repository --password-file $ROOT/password $ROOT/backups",
      peer: "restic init",
    },
    { fleet: "stack backup shop", peer: "restic backup $PEER_ROWS", note: "the first" },
  ],
};

export const RESTORES: Scene = {
  name: "restores",
  needs: [BACKUP],
  steps: [
    { fleet: "stack backup shop", peer: "restic backup $PEER_ROWS", note: "nothing changed" },
    { fleet: "volume backup shop_rows", peer: "restic backup $PEER_ROWS" },
    { fleet: "stack backups shop", peer: "restic snapshots", reads: true },
    { fleet: "stack backups --files shop db:/rows", peer: "restic ls latest", note: "files" },
    { fleet: "volume snapshots", peer: "restic snapshots", reads: true },
    { fleet: "volume check --all", peer: "restic check --read-data" },
    { fleet: "volume repair", peer: "restic rebuild-index && restic check" },
    {
      fleet: "stack restore --yes shop --path db:/rows/files/0/1",
      peer: "restic restore latest --target $ROOT/one --include files/0/1",
      note: "one file",
    },
    {
      fleet: "stack restore --yes shop",
      peer: "docker compose down && restic restore latest --target / && docker compose up -d",
    },
    {
      fleet: "volume restore --yes shop_rows",
      peer: "docker compose stop db && restic restore latest --target / && docker compose start db",
    },
    { fleet: "volume prune --yes", peer: "docker volume prune -f" },
    { fleet: "backup $ROOT/cluster.backup" },
  ],
};

export const CLONES: Scene = {
  name: "clones",
  needs: [APP],
  steps: [
    {
      run: `sed /8080:80/s/8080/8081/ compose.yaml >clone.yaml; docker volume create twin_rows`,
      on: "peer",
    },
    {
      fleet: "stack clone shop twin",
      peer: `cp -a $PEER_ROWS/. \${PEER_ROWS/shop_rows/twin_rows} &&
             docker compose -f clone.yaml -p twin up -d`,
    },
    { fleet: "stack open --yes twin" },
    {
      fleet: "stack rm --volumes --yes twin",
      peer: "docker compose -f clone.yaml -p twin down --volumes",
      note: "with its data",
    },
  ],
};

/** The whole app follows its data, so the peer replaces all containers too. */
export const MOVES: Scene = {
  name: "moves",
  needs: [APP, SECOND_MACHINE],
  steps: [
    {
      fleet: "volume move shop_rows h2",
      peer: "rsync -a $PEER_ROWS $ROOT/moved && docker compose up -d --force-recreate",
    },
    { fleet: "node rebalance --dry-run" },
    { fleet: "service rebalance shop_worker0" },
    {
      fleet: "stack move --yes shop h1",
      peer: "rsync -a $PEER_ROWS $ROOT/moved-back && docker compose up -d --force-recreate",
    },
  ],
};

/** Starts a service on the second machine, with the volume `$name`. */
const KEEPER = `fleet service create -q -d --init --name $name --constraint node.hostname==h2 \\
  --mount source=$name,target=/data $IMAGE sleep 99999
  eventually "fleet service ps $name | grep Running.*Running"
  fleet service update -q -d --constraint-rm node.hostname==h2 $name`;

export const LOST_MACHINE: Scene = {
  name: "lost-machine",
  needs: [APP, SECOND_MACHINE],
  steps: [
    { run: `for name in copied lost; do ${KEEPER}; done` },
    { fleet: "volume update --copies 2 --failover 0 copied" },
    { run: "fleet stack move --yes shop h2" },
    { fleet: "stack standby --failover 0 shop", peer: "rsync -a $PEER_ROWS $ROOT/standby" },
    { run: "fleet lab kill --name $LAB h2", on: "outside" },
    { run: "eventually 'fleet node ls | grep h2.*Down'" },
    { fleet: "stack failover --yes shop" },
    { fleet: "volume use-copy --yes copied" },
    { fleet: "volume reset lost" },
    { run: "fleet lab start --name $LAB h2", on: "outside" },
    { run: "eventually 'fleet node ls | grep h2.*Ready'" },
    { fleet: "stack home --yes shop" },
    { run: "fleet stack standby --off shop; fleet service rm --yes copied lost" },
    { run: `eventually '[ -z "$(docker ps -aq -f name=copied)" ]'` },
    { fleet: "volume rm --yes copied" },
    { fleet: "node drain --wait --move-volumes --yes h2" },
    { fleet: "node update --availability active h2" },
  ],
};
