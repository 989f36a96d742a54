import { Component, type ComponentChildren } from "preact";

/**
 * Creates a component that is drawn again only when one of its properties has changed. `draw` must
 * not use hooks. preact/compat has the same function, but adds 4 KB of code that nothing here
 * needs.
 */
export function memo<P extends object>(draw: (props: P) => ComponentChildren) {
  return class Memo extends Component<P> {
    override shouldComponentUpdate(next: P): boolean {
      return !isSame(this.props as P, next);
    }
    render() {
      return draw(this.props as P);
    }
  };
}

/** Whether two objects are shallowly equal. */
export function isSame<P extends object>(a: P, b: P): boolean {
  const keys = Object.keys(b) as (keyof P)[];
  return keys.length === Object.keys(a).length && keys.every((key) => a[key] === b[key]);
}
