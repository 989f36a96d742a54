/** Makes a script from a seed. The weights favour what people do every day. */
import { type Random, randomInt, SeededRandom } from "@/src/base/random.ts";
import {
  activeTraits,
  GENERATED_TRAITS,
  type Project,
  type Service,
  SERVICES,
  servicesOf,
  type Trait,
} from "./project.ts";
import { parseScript, projectAfter, type Script, type Step, textOf, verbOf } from "./script.ts";

/** A script has about this many steps after its first `up`. */
const STEPS = 9;
const MAX_TRAITS = 5;

type Weights<T extends string = string> = Readonly<Partial<Record<T, number>>>;

const USUAL_TRAIT_WEIGHT = 4;
const TRAIT_WEIGHTS: Weights<Trait> = {
  ...{ "volume": 10, "folder": 8, "port": 10, "variable": 6, "needs-db": 8, "needs-job": 8 },
  ...{ "replicas": 2, "profile": 2, "own-image": 2, "network-of-db": 2, "slow-stop": 2 },
  ...{ "unhealthy": 1, "failing": 1, "failing-hook": 0.5, "missing-env-file": 0.5 },
  "unknown-tag": 0.3,
};
const JOB_TRAITS: readonly Trait[] = [
  ...["variable", "interpolated", "volume", "shared-volume", "config-file"] as const,
  ...["needs-db", "needs-healthy-db", "newer-tag", "failing"] as const,
];

/** SERVICE stands for any service of the project, and SERVER for any but the job. */
const COMMANDS: Weights = {
  ...{ "up -d": 8, "up -d --wait": 3, "up -d SERVICE": 4, "up -d --no-deps SERVICE": 2 },
  ...{ "up -d --force-recreate": 2, "up -d --force-recreate SERVICE": 2, "up -d --build": 2 },
  ...{ "up -d --no-recreate": 2, "up -d --remove-orphans": 2, "up -d --pull always": 1 },
  ...{ "up -d --scale SERVER=0": 1, "up -d --scale SERVER=2": 1, "--profile extra up -d": 1 },
  ...{ "stop": 5, "stop SERVICE": 5, "start": 2, "start SERVICE": 2 },
  ...{ "restart": 3, "restart SERVICE": 4, "kill": 1, "kill SERVER": 1 },
  ...{ "down": 4, "down -v": 2, "down SERVICE": 1, "down --remove-orphans": 1 },
  ...{ "rm -f": 1, "rm -f -s SERVICE": 1, "pull": 1, "build": 1 },
  ...{ "run --rm -T SERVICE echo hello": 2, "run --rm -T --no-deps SERVICE false": 1 },
  ...{ "exec -T SERVER echo hello": 1, "exec -T SERVER false": 1, "cp SERVER:/etc/group .": 1 },
  ...{ "ps --services": 1, "ps -a --services": 1, "config --services": 0.5 },
  ...{ "logs --no-log-prefix SERVER": 1, "up job": 0.5, "create": 0.3, "scale SERVER=2": 0.3 },
};
const EVENTS: Weights = {
  ...{ "crash SERVER": 5, "finish SERVER": 2, "docker-stop SERVER": 1, "docker-rm SERVER": 1 },
  ...{ "prune": 1, "restart-engine": 1, "reboot": 1 },
};
/** The edits and events that matter to a service with a trait. */
const CHANGES: Partial<Record<Trait, readonly string[]>> = {
  "interpolated": ["edit .env"],
  "env-file": ["edit app.env"],
  "config-file": ["edit app.conf"],
  "secret": ["edit secret.txt"],
  "build": ["edit Dockerfile"],
  "moving-tag": ["move-tag"],
  "own-image": ["rebuild-own-image"],
  "folder": ["unpack-folder SERVICE", "empty-folder SERVICE"],
};

const UP: Weights = {
  ...{ "up -d": 8, "up -d --wait": 2, "up -d SERVICE": 2, "up -d --remove-orphans": 2 },
  ...{ "up -d --build": 1, "restart": 1 },
};
/** What people usually type after a step with this verb. */
const NEXT: Readonly<Record<string, Weights>> = {
  ...{ "stop": { "start": 3, "up -d": 1 }, "kill": { "start": 1, "up -d": 1 } },
  ...{ "down": { "up -d": 1 }, "rm": { "up -d": 1 }, "pull": UP, "build": UP },
  ...{ "add": UP, "drop": UP, "edit": UP, "rebuild-own-image": UP },
  "move-tag": { "pull": 2, "up -d --pull always": 1, "up -d": 1 },
  ...{ "unpack-folder": { "restart": 1, "up -d --force-recreate": 1 } },
  ...{ "empty-folder": { "restart": 1, "up -d --force-recreate": 1 } },
};

export function generate(seed: number): Script {
  const random = new SeededRandom(seed);
  const services = SERVICES.filter((service) =>
    random.float() < { db: 0.8, job: 0.25, web: 1, side: 0.25 }[service]
  );
  const script: Step[] = services.map((service) => newService(random, service));
  // Without a check, the script would end at its first command.
  if (services.includes("db") && /needs-healthy-db/.test(textOf(script))) {
    script.push(...parseScript("add db healthy"));
  }
  script.push(...parseScript("compose up -d"));
  for (let i = 0; i < STEPS; i++) script.push(nextStep(random, script));
  return script;
}

function nextStep(random: Random, script: Script): Step {
  const project = projectAfter(script);
  const fill = (line: string) => {
    const services = servicesOf(project);
    const servers = services.filter((service) => service !== "job");
    return parseScript(
      line.replace("SERVICE", pick(random, services)).replace("SERVER", pick(random, servers)),
    )[0]!;
  };
  const usual = NEXT[verbOf(script.at(-1)!)];
  if (usual && random.float() < 0.75) return fill(`compose ${weighted(random, usual)}`);
  switch (weighted(random, { command: 10, edit: 5, change: 3, event: 3 })) {
    case "event":
      return fill(weighted(random, EVENTS));
    case "edit":
      return editOfFile(random, project);
    case "change": {
      const changes = servicesOf(project).flatMap((service) =>
        activeTraits(project, service).flatMap((trait) => CHANGES[trait] ?? [])
          .map((line) => line.replace("SERVICE", service))
      );
      return changes.length > 0 ? fill(pick(random, changes)) : editOfFile(random, project);
    }
    case "command":
      return fill(`compose ${weighted(random, COMMANDS)}`);
  }
}

/** Changes compose.yaml. `web` stays, so that the project always has a server. */
function editOfFile(random: Random, project: Project): Step {
  const service = pick(random, random.float() < 0.2 ? SERVICES : servicesOf(project));
  const traits = project.services[service];
  if (!traits) return newService(random, service);
  const chance = random.float();
  if (chance < 0.15 && service !== "web") return { kind: "drop", service, traits: [] };
  return chance < 0.45 && traits.length > 0
    ? { kind: "drop", service, traits: [pick(random, traits)] }
    : { kind: "add", service, traits: [traitFor(random, service)] };
}

function newService(random: Random, service: Service): Step {
  const count = randomInt(random, MAX_TRAITS + 1);
  const traits = new Set(Array.from({ length: count }, () => traitFor(random, service)));
  if (service !== "job" && random.float() < 0.6) traits.add("unless-stopped");
  if (service === "db" && random.float() < 0.4) traits.add("healthy");
  return { kind: "add", service, traits: [...traits] };
}

/** Only the job fails at its start: two crash loops cannot be compared at one moment. */
function traitFor(random: Random, service: Service): Trait {
  const traits = service === "job"
    ? JOB_TRAITS
    : GENERATED_TRAITS.filter((trait) =>
      trait !== "failing" && !(service === "db" && /-(db|job)$/.test(trait))
    );
  const weights = traits.map((trait) => [trait, TRAIT_WEIGHTS[trait] ?? USUAL_TRAIT_WEIGHT]);
  return weighted<Trait>(random, Object.fromEntries(weights));
}

const pick = <T>(random: Random, list: readonly T[]): T => list[randomInt(random, list.length)]!;

function weighted<T extends string>(random: Random, weights: Weights<T>): T {
  const entries = Object.entries(weights) as [T, number][];
  let rest = random.float() * entries.reduce((sum, [, weight]) => sum + weight, 0);
  return (entries.find(([, weight]) => (rest -= weight) < 0) ?? entries[0]!)[0];
}
