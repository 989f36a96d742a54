/** The store as a limited account sees it. */
import { perObject } from "../../base/per_object.ts";
import { type Person, seesStack } from "../../model/access/person.ts";
import type { Sight, SightFeature, SightRules, TableSight } from "../../model/access/sight.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import type { View } from "../../model/view.ts";
import { HiddenNames } from "./hidden_names.ts";
import { KERNEL_RULES } from "./kernel_rules.ts";

type Show = <T extends TableName>(table: T, object: Objects[T]) => Objects[T] | undefined;

/** What is computed for one person and one state of the store. */
interface Narrowing {
  readonly index: number;
  readonly sight: Sight;
  readonly names: () => HiddenNames;
  /** Applies the table's rule, and removes hidden names from the object's messages. */
  readonly show: Show;
}

const narrowings = perObject((_: Person) => new WeakMap<View, Narrowing>());

function narrowingOf(view: View, person: Person): Narrowing {
  const known = narrowings(person).get(view);
  if (known?.index === view.index) return known;
  const narrowing = narrow(view, person);
  narrowings(person).set(view, narrowing);
  return narrowing;
}

function narrow(whole: View, person: Person): Narrowing {
  const features: readonly SightFeature[] = whole.features;
  const rules: SightRules = Object.assign({}, KERNEL_RULES, ...features.map(({ sight }) => sight));
  const byRule = cached((table, object) => ruleOf(rules, table)?.show(object, sight));
  const sight: Sight = {
    person,
    whole,
    visible: filteredView(whole, byRule),
    owns: (stack) => seesStack(person, stack),
  };
  let found: HiddenNames | undefined;
  const names = () => found ??= namesIn(rules, sight);
  const show = cached((table, object) => {
    const shown = byRule(table, object);
    return shown && names().removedFrom(shown);
  });
  return { index: whole.index, sight, names, show };
}

const ruleOf = <T extends TableName>(rules: SightRules, table: T) =>
  rules[table] as TableSight<T> | undefined;

function cached(show: Show): Show {
  const known = new WeakMap<object, unknown>();
  return <T extends TableName>(table: T, object: Objects[T]) => {
    if (!known.has(object)) known.set(object, show(table, object));
    return known.get(object) as Objects[T] | undefined;
  };
}

function namesIn(rules: SightRules, { whole, visible }: Sight): HiddenNames {
  const namesOf = (view: View) =>
    (Object.keys(rules) as TableName[]).flatMap((table) => {
      const { names } = ruleOf(rules, table)!;
      return names ? [...view.all(table)].flatMap(names) : [];
    });
  // The person also knows the words in their own specs, such as the host name of a database.
  const specs = [...visible.all("service")].map(({ Spec }) => Spec);
  return new HiddenNames({ all: namesOf(whole), visible: namesOf(visible), known: specs });
}

function filteredView(whole: View, show: Show): View {
  const one = <T extends TableName>(table: T, object: Objects[T] | undefined) =>
    object && show(table, object);
  const many = <T extends TableName>(table: T, objects: Iterable<Objects[T]>) =>
    [...objects].flatMap((object) => show(table, object) ?? []) as Objects[T][];
  return {
    get index() {
      return whole.index;
    },
    features: whole.features,
    get: (table, id) => one(table, whole.get(table, id)),
    all: (table) => many(table, whole.all(table)),
    count: (table) => many(table, whole.all(table)).length,
    byName: (table, name) => one(table, whole.byName(table, name)),
    nodesNamed: (name) => many("node", whole.nodesNamed(name)),
    tasksOfService: (id) => many("task", whole.tasksOfService(id)),
    tasksOfNode: (id) => many("task", whole.tasksOfNode(id)),
    waitingTasks: () => many("task", whole.waitingTasks()),
    attachedTasks: () => many("task", whole.attachedTasks()),
    taskOfContainer: (key) => one("task", whole.taskOfContainer(key)),
    withKey: (table, key) => many(table, whole.withKey(table, key)),
    keysIn: (table) =>
      [...whole.keysIn(table)].filter((key) => many(table, whole.withKey(table, key)).length > 0),
  };
}

/** The view as the person sees it. Like `view`, the result follows later changes of the store. */
export function seenBy(view: View, person: Person | undefined): View {
  if (!person?.hideOthers) return view;
  return filteredView(view, (table, object) => narrowingOf(view, person).show(table, object));
}

export const sightOf = (view: View, person: Person): Sight => narrowingOf(view, person).sight;

/**
 * The value without the names of what the person does not see.
 * @param request what the person has sent. Its words stay, because they tell the person nothing.
 */
export function withoutHiddenNames<T>(
  value: T,
  { view, person, request }: { view: View; person: Person | undefined; request?: string },
): T {
  if (!person?.hideOthers) return value;
  return narrowingOf(view, person).names().removedFrom(value, request);
}
