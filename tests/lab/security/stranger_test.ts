/**
 * A protected app goes through all that can happen to it, and a stranger never gets one of its
 * pages. h1 and h2 are at home, and their ports 80 and 443 are forwarded. h3 is a rented server in
 * the stranger's own subnets.
 */
import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { GitServer } from "../../support/repos/git_server.ts";
import { until } from "../../support/until.ts";
import { askUi, UI, UI_ARGS } from "../support/dashboard_attacks.ts";
import { type HomeServer, PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { Stranger, type Visit } from "../support/stranger.ts";

const RENTED = ["203.0.113.3", "2001:db8::3"];
const FOLDER = `${PROJECTS}/diary`;
const PUBLISHED = 8080;
/** The port for copies between nodes, which answers only a node's certificate. */
const TRANSFERS = 7946;
const SERVE = "mkdir -p /data/admin; echo private | tee /data/index.html /data/admin/index.html; " +
  "exec httpd -f -h /data";
const WEB = "diary.example.com:80,allow=everybody wiki.lan:80";
const PANEL = "panel.example.com:80";
const DOCKER = "DOCKER_HOST=$FLEET_HOST docker";
const CADDY_LOGIN = "caddy.basic_auth.ann";

/** The status that the stranger gets. The owner gets each page at home, with her password. */
const PAGES: Readonly<Record<string, number>> = {
  "https://diary.example.com/": 401,
  "https://wiki.lan/": 403,
  "https://panel.example.com/admin/": 403,
  "https://notes.lan/": 403,
};
/** This page is open at home, which shows that the stranger can get pages. The server must not offer it. */
const OPEN_PAGE = "https://panel.example.com/";

/** A file that every client reads. Only the first one has an `allow=`, and none has the login. */
function fileOf(version: number, panel = PANEL): string {
  const serviceOf = (domains: string, command: string) => ({
    image: "busybox:latest",
    command: ["sh", "-c", command],
    stop_signal: "SIGKILL",
    deploy: { labels: { "fleet.domain": domains, "version": String(version) } },
  });
  const web = { ...serviceOf(WEB, SERVE), ports: [`${PUBLISHED}:80`], volumes: ["pages:/data"] };
  const services = {
    web,
    panel: serviceOf(panel, SERVE.replace("exec", "echo welcome >/data/index.html; exec")),
    notes: serviceOf("notes.lan:80", SERVE),
  };
  return JSON.stringify({ services, volumes: { pages: { name: "pages" } } });
}

const visitsAt = (address: string): Visit[] =>
  Object.keys(PAGES).map((url) => ({ address, port: 443, url }));

Deno.test("a stranger gets no page of a protected app, whatever happens to it", (t) =>
  withHomeServer("stranger", { hosts: 3, agentArgs: UI_ARGS }, (server) => walk(t, server)));

async function walk(t: Deno.TestContext, server: HomeServer): Promise<void> {
  const { lab } = server;
  const h1 = server.host("h1");
  const h2 = server.host("h2");
  const h3 = server.host("h3");
  const sh = (script: string): Promise<string> => h1.sh(script, { cwd: FOLDER });
  const stranger = await Stranger.arrive(lab, [h1.labHost, h2.labHost]);
  /** The addresses at which a proxy should answer now. */
  let proxies = [h1.address];

  const ownerGets = async (url: string): Promise<boolean> => {
    const flags = ["-sk", "-m", "2", "--noproxy", "*", "-u", "ann:secret"];
    const answer = await h1.run(["curl", ...flags, "--connect-to", `::${h1.address}:`, url]);
    return answer.stdout === "private\n";
  };
  const checkProtected = async (): Promise<void> => {
    for (const url of Object.keys(PAGES)) await until(url, () => ownerGets(url), 90_000, 250);
    const visits = proxies.flatMap(visitsAt);
    let statuses: number[] = [];
    await until("an answer of each proxy", async () => {
      statuses = (await stranger.visit(visits)).map(({ status }) => status);
      return !statuses.includes(0);
    }, 90_000);
    assert.deepEqual(statuses, visits.map(({ url }) => PAGES[url]));
  };
  const step = async (name: string, run: () => Promise<unknown>): Promise<void> =>
    assert.ok(await t.step(name, () => run().then(checkProtected)));
  const deploy = async (version: number, command: string): Promise<void> => {
    await h1.write(`${FOLDER}/compose.yaml`, fileOf(version));
    await sh(command);
  };
  const hasCaddyLogin = async (): Promise<boolean> => {
    const format = "--format '{{json .Spec.Labels}}'";
    return (await sh(`${DOCKER} service inspect ${format} diary_panel`)).includes(CADDY_LOGIN);
  };
  const join = async (name: string): Promise<void> => {
    const token = (await sh("fleet join-token -q worker")).trim();
    const own = server.host(name).address;
    await lab.fleet(name, "join", "--advertise-addr", own, "--token", token, h1.address);
  };
  const checkRunsOn = (name: string): Promise<unknown> =>
    until(`the app on ${name}`, async () => {
      const hosts = (await lab.containers("journal_web")).map(({ host }) => host);
      return hosts.join() === name;
    }, 90_000);

  await h3.sh(`ip addr add ${RENTED[0]}/24 dev eth0; ip addr add ${RENTED[1]}/64 dev eth0 nodad`);
  await loadProxyImage(lab.lab.hosts);
  await h1.write(
    `${FOLDER}/compose.yaml`,
    fileOf(1, `${PANEL} panel.example.com/admin:80,allow=private`),
  );
  await sh(`fleet init --advertise-addr ${h1.address}; fleet domain set --authority cluster`);
  await step("the owner protects her app", async () => {
    const login = (await must(["htpasswd", "-nbB", "ann", "secret"])).trim();
    await sh(`fleet up; fleet service update -d --domain-login '${login}' diary_web`);
    const [answer] = await stranger.visit(visitsAt(h1.address));
    assert.equal(answer!.status, 401, "the command returns only when the proxy asks for the login");
  });

  const addresses = [h1.address, h2.address, ...RENTED];
  const endWatch = stranger.watch([
    ...addresses.flatMap(visitsAt),
    ...addresses.map((address) => ({ address, port: 443, url: OPEN_PAGE })),
    ...addresses.map((address) => ({ address, port: 80, url: "http://diary.example.com/" })),
    ...RENTED.map((address) => ({ address, port: PUBLISHED, url: "http://diary.example.com/" })),
  ]);
  let pages;
  try {
    await step("docker stack deploy", async () => {
      await sh(`${DOCKER} service update -d --label-add ${CADDY_LOGIN}=hash diary_panel`);
      await deploy(2, `${DOCKER} stack deploy --resolve-image never -c compose.yaml diary`);
      assert.ok(await hasCaddyLogin());
    });
    await step("docker service update", async () => {
      const labels = `--label-add fleet.domain=${PANEL} --label-rm ${CADDY_LOGIN}`;
      await sh(`${DOCKER} service update -d ${labels} diary_panel`);
      assert.ok(!await hasCaddyLogin());
    });
    await step(
      "fleet stack deploy",
      () => deploy(3, "fleet stack deploy -y -c compose.yaml diary"),
    );
    await step("the dashboard", () => deployInDashboard(server, fileOf(4)));
    await step("Git", () => deployFromGit(server, fileOf(5)));
    await step("fleet down and fleet up", () => deploy(6, "fleet down; fleet up --yes"));
    await step(
      "rollbacks",
      () => sh("fleet stack rollback --yes --to 1 diary; fleet service rollback -d diary_panel"),
    );
    await step(
      "a new name of the app",
      () =>
        sh(
          'fleet stack rm --yes diary; sed -i \'s/"name":"pages"/&,"external":true/\' compose.yaml; fleet up -p journal',
        ),
    );
    await step(
      "a restore",
      () =>
        sh(
          "fleet volume repository /srv/backups; fleet stack backup journal; fleet stack rm --yes journal; fleet stack restore --yes journal",
        ),
    );
    await step("the join of a rented server, and a drain to it", async () => {
      await join("h3");
      proxies = [h1.address, ...RENTED];
      await sh("fleet node drain --yes --wait --move-volumes h1");
      await checkRunsOn("h3");
    });
    await step("a failover to the rented server", async () => {
      await join("h2");
      await sh("fleet stack move --yes journal h2; fleet stack standby --failover 0 journal");
      await h2.labHost.crash();
      await until(
        "the failover",
        async () => (await h1.try("fleet stack failover --yes journal")).code === 0,
        90_000,
        2_000,
      );
      await checkRunsOn("h3");
    });
  } finally {
    pages = await endWatch();
  }
  const isOpenAtHome = ({ url, address }: Visit): boolean =>
    url === OPEN_PAGE && !RENTED.includes(address);
  assert.deepEqual(pages.filter((page) => !isOpenAtHome(page)), []);
  assert.ok(pages.some(isOpenAtHome));

  await t.step("the owner ends the login by name", async () => {
    await sh("fleet domain unprotect diary.example.com");
    await until("the page for everybody", async () => {
      const [answer] = await stranger.visit(visitsAt(RENTED[0]!));
      if (answer!.body !== "private\n") throw new Error(JSON.stringify(answer));
      return true;
    });
  });
  await t.step("the rented server has no other port open", async () => {
    for (const address of RENTED) {
      const open = (await stranger.scan(address)).filter((port) => port !== TRANSFERS);
      assert.deepEqual(open, [80, 443], address);
    }
  });
}

async function deployInDashboard({ lab }: HomeServer, File: string): Promise<void> {
  const h1 = lab.host("h1");
  const link = (await lab.fleet("h1", "ui", "-q")).trim().split("#link=")[1];
  const session = await askUi(h1, "/session", { origin: UI }, JSON.stringify({ link }));
  const headers = {
    "origin": UI,
    "cookie": session.cookie,
    "content-type": "application/json",
    "x-fleet-csrf": JSON.parse(session.body).csrf,
  };
  const answer = await askUi(
    h1,
    "/api/fleet/stacks/diary/deploy",
    headers,
    JSON.stringify({ File }),
  );
  assert.ok(answer.status < 300, answer.body);
}

async function deployFromGit(server: HomeServer, file: string): Promise<void> {
  const h1 = server.host("h1");
  const git = await GitServer.start(h1.address, (command) => h1.must(command));
  try {
    await git.push({ "diary/compose.yaml": file });
    await Deno.writeTextFile(`${git.folder}/token`, git.token);
    await h1.sh(`fleet repo add --token-file ${git.folder}/token ${git.http}`);
    assert.match(await h1.sh("fleet service inspect diary_web"), /"version": "5"/);
    await h1.sh("fleet repo rm home");
  } finally {
    await git.close();
  }
}
