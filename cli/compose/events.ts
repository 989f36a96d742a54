import { jsonText } from "@/src/base/printable.ts";
import { filterValues } from "@/src/base/records.ts";
import { ownNodeId } from "@/src/client/nodes.ts";
import { filtersText } from "@/src/client/query.ts";
import { PROJECT_LABEL, SERVICE_LABEL, stackService } from "@/src/model/stacks/compose_labels.ts";
import { addTimeFlags, followEvents, type Message } from "../events.ts";
import { defineVerb } from "../verb.ts";
import { openProject } from "./project.ts";

/** The event of a container for each state of a task on another node. */
const ACTIONS: Readonly<Record<string, string>> = {
  ...{ ready: "create", running: "start" },
  ...{ complete: "die", failed: "die", shutdown: "die" },
};

export const verb = defineVerb({
  define: (command) =>
    addTimeFlags(command.argument("[service...]", "Only these services"))
      .flag("--json", "Print one JSON object for each event")
      .examples("fleet compose events --json web"),
  async run(context, keys, flags) {
    const { name, file, deployed } = await openProject(context, keys);
    const here = await ownNodeId(context.client);
    const known = [...Object.keys(file?.services ?? {}), ...deployed.map(({ key }) => key)];
    /** The last action of each task that exists, because its desired state has events too. */
    const last = new Map<string, string>();
    const read = ({ Type, Action, Actor: { ID = "", Attributes = {} } = {} }: Message) => {
      if (Type === "container") {
        const isOwn = Attributes[PROJECT_LABEL] === name;
        return { service: isOwn ? Attributes[SERVICE_LABEL] : undefined, action: Action };
      }
      const service = known.find((key) => stackService(name, key) === Attributes["service"]);
      if (!service || [here, undefined].includes(Attributes["node"])) return {};
      const action = Action === "remove" ? "destroy" : ACTIONS[Attributes["state"] ?? ""];
      if (!action || action === last.get(ID)) return {};
      if (Action === "remove") last.delete(ID);
      else last.set(ID, action);
      return { service, action };
    };
    const filters = filtersText([], { type: ["container", "task"] });
    await followEvents(context, { ...flags, filters }, (message) => {
      const { service, action } = read(message);
      if (!service || keys.length > 0 && !keys.includes(service)) return;
      const { ID: id = "", Attributes = {} } = message.Actor ?? {};
      const attributes = filterValues(Attributes, (_, key) => !key.startsWith("com.docker."));
      const time = new Date((message.timeNano ?? 0) / 1e6).toISOString();
      if (flags.json) return jsonText({ time, type: "container", service, id, action, attributes });
      const pairs = Object.entries(attributes).map(([key, value]) => `${key}=${value}`).join(", ");
      return `${time.replace("T", " ").replace("Z", "000")} container ${action} ${id} (${pairs})`;
    });
  },
});
