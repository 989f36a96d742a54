/** How each table of the store declares what a limited account sees of it. */
import type { Objects, StoredFeature, TableName } from "../objects.ts";
import type { View } from "../view.ts";
import type { Person } from "./person.ts";

/** A limited account's look at one state of the store. The next state gets a new `Sight`. */
export interface Sight {
  readonly person: Person;
  readonly whole: View;
  /** What the rules leave. A rule may read other tables here, but never its own. */
  readonly visible: View;
  /** Whether this is one of the person's stacks. False for an object outside all stacks. */
  owns(stack: string | undefined): boolean;
}

export interface TableSight<T extends TableName> {
  /** The object without what belongs to other apps. Undefined hides all of it. */
  show(object: Objects[T], sight: Sight): Objects[T] | undefined;
  /** What messages call the object. A hidden object's names are removed from all messages. */
  names?(object: Objects[T]): readonly (string | undefined)[];
}

/** A limited account sees nothing of a table without a rule. */
export type SightRules = { readonly [T in TableName]?: TableSight<T> };

export interface SightFeature extends StoredFeature {
  readonly sight?: SightRules;
}

/** The rule for objects that belong to one stack as a whole. */
export const ofStack =
  <O>(stackOf: (object: O) => string | undefined) => (object: O, sight: Sight): O | undefined =>
    sight.owns(stackOf(object)) ? object : undefined;
