/** Chooses the events that a limited account gets. */
import { maybeJson } from "../../base/parse_json.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { type Person, seesStack } from "../../model/access/person.ts";
import type { TableName } from "../../model/objects.ts";
import type { View } from "../../model/view.ts";
import type { ClusterEvent } from "../events/cluster_event.ts";
import type { ShowEvent } from "../events/event_history.ts";
import { isWhollyVisible } from "./kernel_rules.ts";
import { sightOf, withoutHiddenNames } from "./narrowed_view.ts";

/** Shows the events of machines, and of the person's own objects, even if these are gone. */
export function ownClusterEvents(view: View, person: Person): ShowEvent {
  return (event, stack) => {
    const sight = sightOf(view, person);
    const isOwn = stack === undefined
      ? isWhollyVisible(sight, event.Type as TableName, event.Actor.ID)
      : sight.owns(stack);
    return isOwn || event.Type === "node" ? withoutHiddenNames(event, { view, person }) : undefined;
  };
}

/** Whether a line of the engine's events is about a container of the person's stacks. */
export function isOwnEngineEvent(line: string, person: Person): boolean {
  const { Type, Actor } = (maybeJson(line) ?? {}) as Partial<ClusterEvent>;
  return Type === "container" && seesStack(person, Actor?.Attributes?.[STACK_LABEL]);
}
