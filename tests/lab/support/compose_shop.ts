/** A compose project with PostgreSQL in a folder that only h1 has, and the real Compose there. */
import assert from "node:assert/strict";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "./postgres_image.ts";

/** Each host has its own /run. */
const PROJECTS = "/run/media";

/** The tables are in the image's `VOLUME`, and their write-ahead log is in a named volume. */
export const SHOP = `services:
  db:
    image: shop-db:1
    user: postgres
    ports: ["8342:5432"]
    volumes: ["wal:/wal", "./files:/files"]
    stop_signal: SIGINT
    command:
      - sh
      - -c
      - |
        [ -d /data/db ] || /pg/initdb -D /data/db -X /wal/log -A trust --no-locale -N
        exec /pg/postgres -D /data/db -c listen_addresses=* -c unix_socket_directories=/tmp
volumes: { wal: }
`;

export async function loadShopImage(lab: FleetLab): Promise<void> {
  await loadPostgresImage(lab.lab.hosts);
  await Promise.all(lab.lab.hosts.map(async (host) => {
    await host.docker(["create", "--name", "shop-base", POSTGRES_IMAGE, "sh"]);
    await host.docker(["commit", "-c", "VOLUME /data", "shop-base", "shop-db:1"]);
    await host.docker(["rm", "shop-base"]);
  }));
}

export async function composeShop(lab: FleetLab, name: string, file: string = SHOP) {
  const [h1, folder] = [lab.host("h1"), `${PROJECTS}/${name}`];
  const attempt = (line: string) =>
    h1.exec(["sh", "-ec", `cd ${folder}; export DOCKER_CONFIG=/run/client; ${line}`], {
      timeoutMs: 180_000,
    });
  const sh = async (line: string) => {
    const { code, stdout, stderr } = await attempt(line);
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout + stderr;
  };
  await h1.exec(["mkdir", "-p", "-m", "777", `${folder}/files`, "/run/client/cli-plugins"]);
  await h1.exec(["ln", "-sf", await fetchCompose(), "/run/client/cli-plugins/"]);
  await sh(`cat >compose.yaml <<'END'\n${file}END`);
  let rows = 0;
  /** Adds a row and a line in `./files`, and checks that all earlier ones are there. */
  const write = async (by: "compose" | "fleet") => {
    const exec = by === "fleet" ? `fleet exec ${name}_db` : "docker compose exec -T db";
    const psql = "/pg/psql -h /tmp -qtA";
    const script =
      `${psql} -c "create table if not exists t ()" -c "insert into t default values"` +
      ` && echo >>/files/all && ${psql} -c "select count(*) from t" && busybox wc -l </files/all`;
    let said = "";
    await until(`the database of ${name} answers`, async () => {
      const { code, stdout } = await attempt(`${exec} sh -c '${script}'`);
      said = stdout;
      return code === 0;
    }, 60_000);
    rows++;
    assert.equal(said, `${rows}\n${rows}\n`);
  };
  return { folder, attempt, sh, write };
}
