import { Component, createRef } from "preact";
import type { NodeRow, TaskRow } from "@/src/api/ui/rows.ts";
import { inLocalTime, taskLabel } from "../format.ts";
import { nodeState, taskState } from "../states.ts";
import { Dot, Name } from "./basics.tsx";
import { drawLater, drawNow, stopWaiting } from "./later.ts";
import { isSame, memo } from "./memo.tsx";

interface ColumnProps {
  readonly node: NodeRow;
  readonly tasks: readonly TaskRow[];
  /** Selects the tasks to show. */
  readonly isShown: (task: TaskRow) => boolean;
  readonly small: boolean;
  /** Whether the column is probably in view when the page opens. */
  readonly first: boolean;
  readonly leader: boolean;
  readonly reachable: boolean | undefined;
  /** Whether the node has just lost its connection. */
  readonly silent: boolean;
}

/**
 * Shows a node and its tasks. In a large cluster, tasks change all the time and most columns are
 * off screen. To save work, off-screen columns are redrawn later, a few at a time.
 */
export class NodeColumn extends Component<ColumnProps> {
  readonly #element = createRef<HTMLElement>();
  #isInView = false;
  #isMounted = false;

  override componentDidMount(): void {
    columns.set(this.#element.current!, this);
    observer.observe(this.#element.current!);
    this.#isMounted = true;
    if (!this.props.first) drawLater(this);
  }

  override componentWillUnmount(): void {
    observer.unobserve(this.#element.current!);
    stopWaiting(this);
  }

  override shouldComponentUpdate(next: ColumnProps): boolean {
    if (isSame(this.props, next)) return false;
    if (!this.#isInView && isSame({ ...this.props, tasks: next.tasks }, next)) {
      drawLater(this);
      return false;
    }
    stopWaiting(this);
    return true;
  }

  setInView(isInView: boolean): void {
    this.#isInView = isInView;
    if (isInView) drawNow(this);
  }

  render() {
    const { node, tasks, isShown, small, first } = this.props;
    const shown = first || this.#isMounted ? tasks.filter(isShown) : undefined;
    return (
      <section
        ref={this.#element}
        class={`column${isUp(this.props) ? "" : " down"}`}
        aria-label={`Machine ${node.name}`}
        data-node={node.name}
      >
        <Head {...this.props} />
        <div class={small ? "boxes small" : "boxes"}>
          {shown?.map((task) => (
            <TaskBox key={task.id} task={task} small={small} lost={node.state === "down"} />
          ))}
          {shown?.length === 0 && <span class="soft">no tasks</span>}
        </div>
      </section>
    );
  }
}

const columns = new WeakMap<Element, NodeColumn>();
const observer = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) columns.get(target)?.setInView(isIntersecting);
});

function isUp({ node, silent }: ColumnProps): boolean {
  return node.id === "" || (node.state === "ready" && !silent);
}

function Head(props: ColumnProps) {
  const { node, leader, reachable, silent } = props;
  if (node.id === "") {
    return (
      <header>
        <h2>{node.name}</h2>
      </header>
    );
  }
  return (
    <header>
      <h2>
        <a href={`#/node/${node.id}`}>{node.name}</a>
      </h2>
      <p>
        <Dot {...nodeState(node, silent)} />
        {leader && <span class="chip strong">leader</span>}
        {!leader && reachable !== undefined && (
          <span class={`chip${reachable ? "" : " bad"}`}>
            {reachable ? "manager" : "manager unreachable"}
          </span>
        )}
      </p>
    </header>
  );
}

const TaskBox = memo(
  function TaskBox({ task, small, lost }: { task: TaskRow; small: boolean; lost: boolean }) {
    const state = taskState(task, lost);
    const label = taskLabel(task);
    const reason = inLocalTime(task.error || (task.state === "pending" ? task.message : ""));
    const title = `${label}: ${state.label}${reason ? ` – ${reason}` : ""}`;
    return (
      <a
        class={`box tone-${state.tone}${small ? " small" : ""}`}
        href={`#/service/${task.service}`}
        title={title}
        // Small boxes get an aria-label instead of text, so that a state change needs no reflow. With
        // thousands of boxes, layout is the main cost.
        aria-label={small ? title : undefined}
        data-state={task.state}
      >
        {!small && (
          <>
            <span class="box-name">
              <Name of={label} />
            </span>
            <span class={state.tone === "ok" ? "hidden-text" : "box-state"}>{state.label}</span>
          </>
        )}
      </a>
    );
  },
);
