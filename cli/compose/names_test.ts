import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import type { FileContext } from "@/src/features/stacks/read/client/file_context.ts";
import { readCompose } from "@/src/features/stacks/read/client/read_compose.ts";
import { readNames } from "@/src/features/stacks/read/client/read_names.ts";
import { composeFlags } from "../project/project_flags.ts";

const FILES: Record<string, string> = {
  ".env": "NAME=Shop\nEXTRA=tools\n",
  "compose.yaml": `name: \${NAME}
include: [more.yaml]
x-debug: &debug {image: x, profiles: [debug]}
services:
  web: {image: x}
  old: {image: x}
  shell: {<<: *debug}
  trace: {extends: shell}
  seed: {image: x, profiles: ["\${EXTRA}"]}
  cloud: {provider: {type: some}}
`,
  "compose.override.yaml": "services: {old: !reset null}",
  "more.yaml": "services: {db: {image: x}}",
};

const contextWith = (variables: Record<string, string>) =>
  ({
    warn() {},
    env: {
      cwd: () => "/work",
      variable: (name: string) => variables[name],
      exists: () => Promise.resolve(false),
      async readFile(path: string) {
        const text = FILES[path.replace("/work/", "")];
        if (text === undefined) throw new FleetError("not-found", `no such file: ${path}`);
        return new TextEncoder().encode(text);
      },
    },
  }) as unknown as FileContext;

Deno.test("the reader of names finds the project and the services that the whole reader finds", async () => {
  for (const variables of [{}, { COMPOSE_PROFILES: "tools" }, { COMPOSE_PROJECT_NAME: "other" }]) {
    for (const given of [{}, { profile: ["debug"] }, { profile: ["*"] }]) {
      for (const keys of [[], ["web"], ["shell"]]) {
        const [context, flags] = [contextWith(variables), composeFlags(given, keys)];
        const whole = await readCompose(context, flags);
        const { name, active, inactive } = await readNames(context, flags, undefined);
        assert.deepEqual(
          [name, active.toSorted(), inactive.toSorted()],
          [whole.project, Object.keys(whole.file.services).sort(), whole.inactive!.toSorted()],
        );
      }
    }
  }
});
