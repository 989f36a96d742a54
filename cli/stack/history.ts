import { FleetError } from "../../src/base/errors.ts";
import { segment } from "../query.ts";
import { renderList } from "../render/list.ts";
import type { ListShape } from "../render/list.ts";
import { ago } from "../render/text.ts";
import type { Verb } from "../verb.ts";
import { keptFile } from "./kept_file.ts";
import type { KeptVersion } from "./kept_file.ts";

const SHAPE: ListShape = {
  headers: { Version: "VERSION", CreatedAt: "DEPLOYED", Author: "BY" },
  columns: ["Version", "CreatedAt", "Author"],
  id: "Version",
};

export const verb: Verb<{ readonly format?: string }> = {
  define(command) {
    command.argument("<stack>", "Name").argument("[version]", "Print this version's file")
      .value("--format <string>", "table, 'table TEMPLATE', json, or a Go template")
      .examples("fleet stack history shop", "fleet stack history shop 3 > compose.yaml");
  },
  async run(context, [stack = "", version], flags) {
    const { client, env } = context;
    if (version !== undefined) {
      if (!/^[1-9]\d{0,8}$/.test(version)) {
        throw new FleetError(
          "invalid",
          `"${version}" is not a version: see fleet stack history ${stack}`,
        );
      }
      return void env.stdout.write(await keptFile(context, stack, Number(version)));
    }
    const versions = await client.get<KeptVersion[]>(`/fleet/stacks/${segment(stack)}/versions`);
    const rows = versions.map(({ Version, Time, Author }) => ({
      Version: String(Version),
      CreatedAt: ago(Time, env.now()),
      Author,
    }));
    env.stdout.write(renderList(SHAPE, rows, flags));
  },
};
