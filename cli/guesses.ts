/** Names the right command for a word that is no command. */
import { nearest } from "@/src/base/nearest.ts";
import type { Entries } from "./verb.ts";

const LIST_APPS = '"fleet stack ls" lists the apps, "fleet ps" their containers';
const DASHBOARD = '"fleet ui" prints a link to the dashboard';
const REMOVE = '"fleet down" takes this folder\'s app down, and keeps its data; ' +
  '"fleet stack rm --volumes APP" removes an app with its data';
const DOMAINS =
  'domains and their logins are set in the compose file, with x-domains: see "fleet domain --help"';
const RENAME_APP = '"fleet stack --help" says how to rename an app';
const DEPLOY = '"fleet up --help" says how to deploy from CI, and without downtime';
const SURVIVE = '"fleet stack standby APP" keeps an app ready on another machine';
const UPDATE_APP = '"fleet stack update APP" takes newer images safely';

/** Words that people bring from other programs or from the dashboard. */
const ADVICE: Readonly<Record<string, string>> = {
  ls: `${LIST_APPS}, and "fleet node ls" the machines`,
  list: LIST_APPS,
  app: LIST_APPS,
  apps: LIST_APPS,
  containers: LIST_APPS,
  machines: '"fleet node ls" lists the machines',
  deploy: '"fleet up" deploys the compose file in this folder',
  pull: '"fleet compose pull" fetches images, and "fleet stack update APP" updates an app safely',
  rm: REMOVE,
  remove: REMOVE,
  delete: REMOVE,
  dashboard: DASHBOARD,
  web: DASHBOARD,
  health: '"fleet doctor" finds problems and suggests fixes',
  shell: '"fleet exec -it SERVICE sh" opens a shell in a container',
  login: '"fleet registry login" stores the login for a registry, and "fleet domain --help" ' +
    "says how to put a login before an app",
  auth: DOMAINS,
  password: `${DOMAINS}; "fleet user password" is for the dashboard`,
  proxy: DOMAINS,
  https: DOMAINS,
  destroy: REMOVE,
  rename: `${RENAME_APP}, and "fleet node rename" renames a machine`,
  ci: DEPLOY,
  rollout: DEPLOY,
  ha: SURVIVE,
  replicate: SURVIVE,
  cron:
    '"fleet schedule ls" lists the jobs; "fleet stack backup" and "fleet stack update" take --schedule',
  install: '"fleet machine add USER@HOST" installs fleet on another machine',
  uninstall: '"fleet machine rm --uninstall NAME" removes fleet from another machine, ' +
    'and "apt remove fleet" removes the Debian package from this one; if you installed with ' +
    "install.sh instead, run that again with --uninstall",
};

/** The same for words after a group. */
const VERB_ADVICE: Readonly<Record<string, string>> = {
  "fleet stack status": '"fleet status" shows the state of the apps',
  "fleet stack diagnose": '"fleet diagnose APP" shows why an app fails',
  "fleet stack logs": '"fleet logs APP" shows the logs of an app',
  "fleet stack rename": RENAME_APP,
  "fleet stack mv": `${RENAME_APP}, and "fleet stack move" takes one to another machine`,
  "fleet stack delete": REMOVE,
  "fleet stack destroy": REMOVE,
  "fleet stack upgrade": UPDATE_APP,
  "fleet stack login": DOMAINS,
  "fleet domain add": DOMAINS,
  "fleet domain create": DOMAINS,
  "fleet domain rm": DOMAINS,
  "fleet domain remove": DOMAINS,
  "fleet domain login": DOMAINS,
  "fleet domain auth": DOMAINS,
};

/** Docker's second names, which only the groups that Docker has accept. */
const SHORT_VERBS: ReadonlyMap<string, string> = new Map([["list", "ls"], ["remove", "rm"]]);

/** The groups whose verbs people type without the group. The first match is named. */
const GROUPS = ["compose", "stack", "service", "node"] as const;
/** The top-level commands that people look for under `fleet service`. */
const FOR_SERVICES: readonly string[] = ["run", "stop", "start", "restart", "diagnose"];

export function unknownCommandText(word: string, commands: Entries): string {
  const error = `error: unknown command '${word}'`;
  if (Object.hasOwn(ADVICE, word)) return `${error}: ${ADVICE[word]}`;
  const whole = wholeCommand(word, commands);
  if (whole) return `${error}: use "fleet ${whole}"`;
  return error + nearestOrHelp(word, commands, "fleet");
}

/** @param path the group that has no such verb, such as `fleet stack` */
export function unknownVerbText(
  word: string,
  path: string,
  verbs: Entries,
  commands: Entries,
): string {
  const error = `error: unknown command '${word}'`;
  const advice = VERB_ADVICE[`${path} ${word}`];
  if (advice) return `${error}: ${advice}`;
  const short = SHORT_VERBS.get(word);
  if (short && Object.hasOwn(verbs, short)) return `${error}: use "${path} ${short}"`;
  const meant = relatedCommand(word, path, commands);
  return meant ? `${error}: use "fleet ${meant}"` : error + nearestOrHelp(word, verbs, path);
}

/** The command that does this to the same things, in another group. */
function relatedCommand(word: string, path: string, commands: Entries): string | undefined {
  const has = (group: string): boolean => hasVerb(commands, group, word);
  if (path === "fleet stack" && has("compose")) return `compose -p APP ${word}`;
  if (path === "fleet node" && has("machine")) return `machine ${word}`;
  if (path === "fleet machine" && has("node")) return `node ${word}`;
  return path === "fleet service" && FOR_SERVICES.includes(word) ? word : undefined;
}

const hasVerb = (commands: Entries, group: string, verb: string): boolean =>
  Object.hasOwn(commands[group]?.verbs ?? {}, verb);

function nearestOrHelp(word: string, entries: Entries, path: string): string {
  const near = nearest(word, Object.keys(entries));
  return near ? `\n(Did you mean ${near}?)` : `: see "${path} --help"`;
}

/** The list for a plural such as `nodes`, or the command for a verb without its group. */
function wholeCommand(word: string, commands: Entries): string | undefined {
  const noun = word.replace(/s$/, "");
  if (hasVerb(commands, noun, "ls")) return `${noun} ls`;
  const group = GROUPS.find((name) => hasVerb(commands, name, word));
  return group && `${group} ${word}`;
}
