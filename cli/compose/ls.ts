import { FleetError } from "@/src/base/errors.ts";
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { printJson } from "../json_flag.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { containersOf } from "./containers.ts";
import { plainProjects } from "./plain_projects.ts";
import { show } from "../show.ts";

function parseFilter(text: string): RegExp {
  if (text.startsWith("name=")) return new RegExp(text.slice("name=".length));
  throw new FleetError("invalid", "write it as name=PATTERN");
}

export const verb = defineVerb({
  define: (command) =>
    command.flag("-a, --all", "Include projects that do not run")
      .list("--filter <filter>", "Show matching projects only (name=PATTERN)", parseFilter)
      .value("--format <word>", "table or json (default table)", choice("table", "json"))
      .flag("-q, --quiet", "Print names only")
      .examples("fleet compose ls", "fleet compose ls --all --format json"),
  async run(context, _args, { all, filter, format, quiet }) {
    const { client, env, print } = context;
    const [services, tasks, plain] = await Promise.all([
      client.get<ApiService[]>("/services"),
      client.get<ApiTask[]>("/tasks"),
      plainProjects(context, all === true),
    ]);
    const byStack = Map.groupBy(
      services.filter(({ Spec }) => !isOneOff(Spec)),
      ({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "",
    );
    byStack.delete("");
    const own = [...byStack].map(([Name, members]) => {
      const project = { name: Name, services: members.map((service) => ({ key: "", service })) };
      const states = containersOf({ ...project, tasks }).map(({ state }) => state)
        .filter((state) => all || state === "running" || state === "restarting");
      const Status = [...Map.groupBy(states.sort(), String)]
        .map(([state, { length }]) => `${state}(${length})`).join(", ");
      return { Name, Status, ConfigFiles: "", Node: "", Takeover: "" };
    }).filter(({ Status }) => all || Status !== "");
    const rows = [...own, ...plain]
      .filter(({ Name }) => !filter || filter.some((pattern) => pattern.test(Name)))
      .sort((a, b) => naturalCompare(a.Name, b.Name));
    if (quiet) return rows.forEach(({ Name }) => print(Name));
    if (format === "json") return printJson(context, rows);
    const width = plain.length > 0 ? 5 : 3;
    show(env, {
      rows: [
        ["NAME", "STATUS", "CONFIG FILES", "DOCKER COMPOSE ON", "TAKE OVER WITH"],
        ...rows.map((row) => [row.Name, row.Status, row.ConfigFiles, row.Node, row.Takeover]),
      ].map((cells) => cells.slice(0, width)),
    });
  },
});
