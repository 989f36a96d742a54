/** Names the right command for a word that is not a top-level command. */
import { nearest } from "../src/base/nearest.ts";
import type { Entries } from "./verb.ts";

const LIST_APPS = '"fleet stack ls" lists the apps, "fleet ps" their containers';
const DASHBOARD = '"fleet ui" prints a link to the dashboard';
const REMOVE = '"fleet down" takes this folder\'s app down, and keeps its data';

/** Words that people bring from other programs or from the dashboard. */
const ADVICE: Readonly<Record<string, string>> = {
  status: `${LIST_APPS}, and "fleet doctor" any problems`,
  ls: `${LIST_APPS}, and "fleet node ls" the machines`,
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
  login: '"fleet registry login" stores the login for a registry',
};

/** The groups whose verbs people type without the group. The first match is named. */
const GROUPS = ["compose", "stack", "service", "node"] as const;

export function unknownCommandText(word: string, commands: Entries): string {
  const error = `error: unknown command '${word}'`;
  if (Object.hasOwn(ADVICE, word)) return `${error}: ${ADVICE[word]}`;
  const whole = wholeCommand(word, commands);
  if (whole) return `${error}: use "fleet ${whole}"`;
  const near = nearest(word, Object.keys(commands).filter((name) => !commands[name]!.hidden));
  return near ? `${error}\n(Did you mean ${near}?)` : `${error}: see "fleet --help"`;
}

/** The list for a plural such as `nodes`, or the command for a verb without its group. */
function wholeCommand(word: string, commands: Entries): string | undefined {
  const has = (group: string, verb: string): boolean =>
    Object.hasOwn(commands[group]?.verbs ?? {}, verb);
  const noun = word.replace(/s$/, "");
  if (has(noun, "ls")) return `${noun} ls`;
  const group = GROUPS.find((name) => has(name, word));
  return group && `${group} ${word}`;
}
