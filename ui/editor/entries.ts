/** Changes to the lists of a stack's variables and files. */
import { parseDotEnv } from "@/src/core/stack/variables/env_file.ts";
import type { ProjectEntry, StackProject } from "@/src/model/stacks/stack_project.ts";

type Entries = readonly ProjectEntry[];

const SECRET_NAME = /pass(word|wd|phrase)?$|secret|token$|key$|salt$|(^|_)pwd?$|\.(env|pem)$/i;

/** A first guess, which the person can change. */
const looksSecret = ({ Name, Value = "" }: ProjectEntry): boolean =>
  SECRET_NAME.test(Name) || /:\/\/[^\s/:]*:[^\s/@]+@|PRIVATE KEY/.test(Value);

/** Entries whose mark is only a guess by the part of the name that is typed so far. */
const guessed = new WeakSet<ProjectEntry>();

/** A name can mark an entry as secret, and takes back only the mark that it has given itself. */
export function renamed(entry: ProjectEntry, Name: string): ProjectEntry {
  if (entry.Secret && !guessed.has(entry)) return { ...entry, Name };
  const wasUnmarkedByHand = !entry.Secret && looksSecret({ Name: entry.Name });
  const next = { ...entry, Name, Secret: !wasUnmarkedByHand && looksSecret({ Name }) };
  guessed.add(next);
  return next;
}

/** Adds entries, and replaces those of the same name. A secret entry stays secret. */
export function withEntries(before: Entries, added: Entries): Entries {
  const all = new Map(before.map((entry) => [entry.Name, entry]));
  for (const entry of added) {
    const isGuessed = entry.Value !== "" && looksSecret(entry);
    all.set(entry.Name, {
      ...entry,
      Secret: entry.Secret || all.get(entry.Name)?.Secret || isGuessed,
    });
  }
  return [...all.values()];
}

/** Adds the variables of a `.env` file. @throws Error for a line that cannot be read */
export function withDotEnv(before: Entries, text: string): Entries {
  const values = parseDotEnv(".env", text, () => undefined, (name) => {
    throw new Error(`$${name} is not set in this text: single quotes keep a dollar sign.`);
  }, { rules: "compose" });
  const all = withEntries(before, [...values].map(([Name, Value]) => ({ Name, Value })));
  const quoted = all.filter(({ Name, Value, Secret }) =>
    Secret && Value && (text.includes(`$${Name}`) || text.includes(`\${${Name}`))
  );
  return all.map((entry) =>
    quoted.some(({ Value }) => entry.Value?.includes(Value!)) ? { ...entry, Secret: true } : entry
  );
}

export const mapProject = (
  project: StackProject,
  change: (all: Entries) => Entries,
): StackProject => ({ Variables: change(project.Variables), Files: change(project.Files) });

/** Empties the secret values that were typed, so that the plan asks for them again. */
export const withoutTypedSecrets = (project: StackProject): StackProject =>
  mapProject(
    project,
    (all) => all.map((one) => one.Secret && one.Value ? { ...one, Value: "" } : one),
  );
