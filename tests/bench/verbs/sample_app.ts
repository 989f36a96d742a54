/** The files of the app that the benchmark deploys, in its two sizes. */

export interface Size {
  readonly name: string;
  readonly services: number;
  /** The variables that each service gets from an `env_file`. */
  readonly variables: number;
  /** The different images of the workers. */
  readonly images: number;
  readonly logLines: number;
  /** The files in the database's volume and in the context of a build. */
  readonly files: number;
  readonly imageMib: number;
}

export const SIZES: readonly Size[] = [
  { name: "small", services: 3, variables: 5, images: 1, logLines: 100, files: 20, imageMib: 5 },
  {
    name: "large",
    services: 40,
    variables: 200,
    images: 8,
    logLines: 50_000,
    files: 3_000,
    imageMib: 500,
  },
];

const FILES_IN_FOLDER = 100;
const FILE_BYTES = 4_096;
const SLEEP = ["sleep", "99999"];
const SERVE = ["sh", "-c", "echo hello >/index.html; exec httpd -f -h /"];
/** Prints lines until the file `/end` appears, and exits two seconds later. */
const TALK = ["sh", "-c", "until [ -e /end ]; do echo tick; sleep 0.05; done; sleep 2"];

const numbersBelow = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** A database with a volume, a web server that depends on it, and workers. */
function shop(size: Size, registry: string): object {
  const common = {
    image: `${registry}/base:1`,
    restart: "unless-stopped",
    init: true,
    env_file: "app.env",
    command: SLEEP,
  };
  const workers = numbersBelow(size.services - 2).map((i) => {
    const image = `${registry}/base:${1 + i % size.images}`;
    return [`worker${i}`, { ...common, image }];
  });
  const web = {
    ...common,
    image: `${registry}/web:1`,
    command: SERVE,
    ports: ["8080:80"],
    depends_on: ["db"],
    environment: { MODE: "${MODE:-a}" },
  };
  const db = { ...common, volumes: ["rows:/rows"] };
  return { services: { db, web, ...Object.fromEntries(workers) }, volumes: { rows: {} } };
}

/** As many services for `stack deploy`. Swarm's virtual addresses would need IPVS. */
function depot(size: Size, registry: string): object {
  const service = {
    image: `${registry}/base:1`,
    init: true,
    env_file: "app.env",
    command: SLEEP,
    deploy: { endpoint_mode: "dnsrr" },
  };
  const services = numbersBelow(size.services).map((i) => [`part${i}`, service]);
  return { version: "3.9", services: Object.fromEntries(services) };
}

function oneService(fields: object): object {
  return { services: { web: { init: true, command: SLEEP, ...fields } } };
}

/** Writes the app into `root/shop`, and the projects of single scenes beside it. */
export async function writeSampleApp(root: string, size: Size, registry: string): Promise<void> {
  const image = `${registry}/base:1`;
  const variables = numbersBelow(size.variables).map((i) => `SETTING_${i}=value-${i}\n`);
  const site = { image, command: SERVE, "x-domains": ["site.lan:80,allow=private"] };
  const texts = {
    "shop/compose.yaml": JSON.stringify(shop(size, registry), null, 2),
    "shop/depot.yaml": JSON.stringify(depot(size, registry), null, 2),
    "shop/app.env": variables.join(""),
    "built/compose.yaml": JSON.stringify(oneService({ build: ".", image: `${registry}/built:1` })),
    "built/Dockerfile": `FROM ${image}\nCOPY files /files\n`,
    "local/compose.yaml": JSON.stringify(oneService({ image: "local:1", pull_policy: "never" })),
    "talker/compose.yaml": JSON.stringify(oneService({ image, command: TALK })),
    "site/compose.yaml": JSON.stringify(oneService(site)),
  };
  for (const [path, text] of Object.entries(texts)) await write(`${root}/${path}`, text);
  for (const i of numbersBelow(size.files)) {
    const path = `${root}/built/files/${Math.floor(i / FILES_IN_FOLDER)}/${i}`;
    await write(path, crypto.getRandomValues(new Uint8Array(FILE_BYTES / 2)).toHex());
  }
}

async function write(path: string, text: string): Promise<void> {
  await Deno.mkdir(path.slice(0, path.lastIndexOf("/")), { recursive: true });
  await Deno.writeTextFile(path, text);
}
