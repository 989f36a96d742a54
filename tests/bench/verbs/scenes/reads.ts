/** Commands that only show something. */
import { type Case, likeCompose, likeDocker, type Scene } from "../scene.ts";
import { APP, CLUSTER } from "./start.ts";

const reading = (cases: readonly Case[]): Case[] => cases.map((one) => ({ ...one, reads: true }));

export const APP_READS: Scene = {
  name: "app-reads",
  needs: [APP],
  steps: reading([
    likeCompose("ps"),
    likeCompose("ls"),
    likeCompose("logs"),
    likeCompose("logs --tail 10", { note: "10 lines" }),
    likeCompose("config"),
    likeCompose("images"),
    likeCompose("top"),
    likeCompose("stats --no-stream"),
    likeCompose("volumes"),
    likeCompose("port web 80"),
    likeCompose("exec -T db true"),
    likeCompose("export -o $ROOT/export.tar db"),
    likeCompose("events --since 1h", { until: "." }),
    likeCompose("up -d", { note: "nothing changed" }),
    { fleet: "ps", peer: "docker ps" },
    { fleet: "logs", peer: "docker compose logs" },
    { fleet: "exec shop_db true", peer: "docker exec shop-db-1 true" },
    { fleet: "stats", peer: "docker stats --no-stream" },
    { fleet: "service logs shop_web", peer: "docker logs shop-web-1" },
    likeDocker("events --since 1h", { until: "." }),
    likeDocker("volume ls"),
    likeDocker("volume inspect shop_rows"),
    likeDocker("network ls"),
    likeDocker("network inspect shop_default"),
    likeDocker("info"),
    { fleet: "status", mayReport: true },
    { fleet: "doctor", mayReport: true },
    { fleet: "diagnose shop" },
    { fleet: "history" },
    { fleet: "audit" },
    { fleet: "stack export shop" },
    { fleet: "stack history shop" },
    { fleet: "stack outdated --refresh" },
    { fleet: "schedule ls" },
  ]),
};

export const CLUSTER_READS: Scene = {
  name: "cluster-reads",
  needs: [CLUSTER],
  smallOnly: true,
  steps: reading([
    likeDocker("--version"),
    likeDocker("--help"),
    likeDocker("version"),
    likeDocker("completion bash"),
    likeCompose("version"),
    likeDocker("node inspect self"),
    { fleet: "join-token worker", peer: "docker swarm join-token worker" },
    { fleet: "ca", peer: "docker swarm ca" },
    { fleet: "man service create" },
    { fleet: "policy show" },
    { fleet: "registry ls" },
    { fleet: "machine ls" },
  ]),
};
