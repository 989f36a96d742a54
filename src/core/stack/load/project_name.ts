/**
 * Finds the name of a project, and other top-level values that are needed before its compose files
 * can be loaded.
 */
import { FleetError } from "../../../base/errors.ts";
import { Expansion } from "../yaml/expansion.ts";
import { counted, type Lookup, substituteSensitive } from "../variables/interpolate.ts";
import type { ComposeText } from "./load.ts";
import { normalName } from "../naming.ts";
import { withOddSpace } from "../yaml/odd_spaces.ts";
import { parseYaml } from "../yaml/yaml_source.ts";

/**
 * The name that Docker Compose gives a project: COMPOSE_PROJECT_NAME, the last `name:` of the
 * files, or the folder's name. The names of the project's volumes begin with it.
 * @throws FleetError invalid
 */
export function projectName(texts: readonly ComposeText[], folder: string, lookup: Lookup): string {
  const name = lookup("COMPOSE_PROJECT_NAME") ||
    normalName(topLevelText("name", texts, lookup) ?? "") ||
    normalName(folder.split("/").at(-1)!);
  if (name !== "") return name;
  throw new FleetError("invalid", `the folder ${folder} gives no project name: add --project-name`);
}

/**
 * The last value of a top-level key in the files, with its variables replaced. Undefined if no file
 * has the key.
 * @throws FleetError invalid
 */
export function topLevelText(
  key: string,
  texts: readonly ComposeText[],
  lookup: Lookup,
): string | undefined {
  // `Expansion` limits how large aliases and variables can make the text.
  const expansion = new Expansion();
  const candidates = texts.filter(({ text }) => text.includes(key));
  try {
    const found = candidates.map(({ name, text }) => parseYaml(name, text, expansion).root[key])
      .findLast((value) => typeof value === "string" || typeof value === "number");
    if (found === undefined) return undefined;
    return substituteSensitive(String(found), counted(lookup, expansion), () => {});
  } catch (error) {
    // An invisible non-breaking space can be the cause, and the error then says where it is.
    throw withOddSpace(error, new Map(texts.map(({ name, text }) => [name, text])));
  }
}
