import { jsonText } from "@/src/base/printable.ts";
import { compileTemplate } from "@/src/base/template/template.ts";
import { toYaml } from "./yaml.ts";

/**
 * Renders inspected objects, by default as a JSON array. `--format` selects `json` (one line per
 * object), `yaml` or a template instead.
 * @throws FleetError invalid for a bad template
 */
export function renderInspect(objects: readonly unknown[], format: string | undefined): string {
  if (format === undefined || format === "" || format === "json") {
    if (format === "json") return objects.map((object) => `${jsonText(object)}\n`).join("");
    return objects.length === 0 ? "[]\n" : `${jsonText(objects, 4)}\n`;
  }
  if (format === "yaml") return objects.length === 0 ? "[]\n" : toYaml(objects);
  const run = compileTemplate(format);
  return objects.map((object) => `${run(object)}\n`).join("");
}
