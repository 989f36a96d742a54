import { useEffect, useState } from "preact/hooks";
import type { NodeRow } from "@/src/api/ui/rows.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { getJson, send } from "../api.ts";
import { labelsOf, linesOfLabels, mergedLabels } from "../label_lines.ts";
import { Command, Dialog, Warnings } from "../parts/basics.tsx";
import { store } from "../store.ts";
import { moveData, useLeftData } from "../parts/left_data.tsx";
import { Check, Field } from "../parts/field.tsx";

interface FullNode {
  readonly Version: { readonly Index: number };
  readonly Spec: Change & { readonly Labels?: Readonly<Record<string, string>> };
}

type Change = Readonly<Record<string, unknown>>;
/** Applies a partial update to the node's latest spec. */
type SetSpec = (change: Change | ((spec: FullNode["Spec"]) => Change)) => Promise<void>;

/** The actions that a node's page offers. Each action has its own URL. */
export const NODE_ACTIONS = ["drain", "activate", "promote", "demote", "labels", "remove"] as const;
export type NodeAction = typeof NODE_ACTIONS[number];

interface Props {
  readonly node: NodeRow;
  /** Number of tasks that run on the node now. */
  readonly running: number;
  readonly onClose: () => void;
}

/** The confirmation dialog for an action on a node. It describes the action's effects. */
export function NodeChange({ action, ...props }: Props & { readonly action: NodeAction }) {
  const { node, onClose } = props;
  const set: SetSpec = async (change) => {
    const { Version, Spec } = await getJson<FullNode>(`/api/nodes/${node.id}`);
    await send("POST", `/api/nodes/${node.id}/update?version=${Version.Index}`, {
      ...Spec,
      ...(typeof change === "function" ? change(Spec) : change),
    });
  };
  const managers = store.cluster?.managers.length ?? 1;
  switch (action) {
    case "drain":
      return <Drain {...props} set={set} />;
    case "activate":
      return (
        <Dialog
          title={`Activate ${node.name}`}
          confirm="Activate"
          onClose={onClose}
          onConfirm={() => set({ Availability: "active" })}
        >
          <p class="plan">
            New tasks may be placed here again. After a minute or more, the apps whose home is this
            machine move back with their data, and pause for that. An app that has failed over to a
            copy stays away.
          </p>
        </Dialog>
      );
    case "promote":
      return (
        <Dialog
          title={`Make ${node.name} a manager`}
          confirm="Promote"
          onClose={onClose}
          onConfirm={() => set({ Role: "manager" })}
        >
          <p class="plan">{survival(managers + 1)} Its tasks go on.</p>
        </Dialog>
      );
    case "demote":
      return (
        <Dialog
          title={`Make ${node.name} a worker`}
          confirm="Demote"
          danger
          missing={managers > 1 ? "" : "It is the only manager: promote another machine first."}
          onClose={onClose}
          onConfirm={() => set({ Role: "worker" })}
        >
          {managers > 1 && <p class="plan">{survival(managers - 1)} Its tasks go on.</p>}
        </Dialog>
      );
    case "labels":
      return <LabelsDialog node={node} set={set} onClose={onClose} />;
    case "remove":
      return <Remove {...props} />;
  }
}

function Drain({ node, running, set, onClose }: Props & { readonly set: SetSpec }) {
  const { isLoading, canMove, warnings } = useLeftData(node.id, "drain");
  const [wantsMove, setWantsMove] = useState(true);
  const [moving, setMoving] = useState("");
  const [closed] = useState(() => new AbortController());
  useEffect(() => () => closed.abort(), []);
  const moves = canMove && wantsMove;
  const managers = store.cluster?.managers ?? [];
  const hasOthers = store.list("node").some(({ id, state, availability }) =>
    id !== node.id && state === "ready" && availability === "active"
  );
  return (
    <Dialog
      title={`Drain ${node.name}`}
      confirm={moves ? "Move the data and drain" : "Drain"}
      danger
      missing={isLoading ? "Looking for its data…" : ""}
      onClose={onClose}
      onConfirm={async () => {
        if (moves) await moveData(node.id, closed.signal, setMoving).finally(() => setMoving(""));
        await set({ Availability: "drain" });
      }}
    >
      <p class="plan">
        {running}{" "}
        tasks will be stopped here and started on other machines, where they fit; global services
        lose their task here.
      </p>
      <Warnings
        of={[
          hasOthers
            ? undefined
            : "No other machine takes tasks, so all apps stay down until you activate a machine.",
          managers.length === 1 && managers[0]!.node === node.id
            ? `${node.name} is the only manager. It goes on managing when it is drained. While its machine is off, there is no dashboard, and nothing can be deployed or moved.`
            : undefined,
        ]}
      />
      {canMove && <p>Without a move:</p>}
      {warnings}
      {canMove && (
        <label class="check">
          <input
            type="checkbox"
            checked={wantsMove}
            disabled={moving !== ""}
            onChange={(event) => setWantsMove(event.currentTarget.checked)}
          />{" "}
          First move the data to other machines; its tasks stop for a moment
        </label>
      )}
      {moving && (
        <p role="status">Moving {moving}. If you close this, the machine is not drained.</p>
      )}
    </Dialog>
  );
}

function survival(managers: number): string {
  if (managers === 2) {
    return "The cluster will have 2 managers. While one is off, nothing can be changed. " +
      "If one is lost, fleet stack failover lets the other take over.";
  }
  const lost = Math.max(0, Math.floor((managers - 1) / 2));
  return `The cluster will have ${managers} ${managers === 1 ? "manager" : "managers"} and ${
    lost === 0 ? "survive the loss of none" : `survive the loss of ${lost}`
  }.${managers % 2 === 0 ? " An odd number is better." : ""}`;
}

function LabelsDialog(
  { node, set, onClose }: {
    node: NodeRow;
    set: SetSpec;
    onClose: () => void;
  },
) {
  const [opened] = useState(node.labels);
  const [text, setText] = useState(() => linesOfLabels(opened));
  return (
    <Dialog
      title={`Labels of ${node.name}`}
      confirm="Save"
      onClose={onClose}
      onConfirm={() => {
        const typed = labelsOf(text);
        return set(({ Labels = {} }) => ({ Labels: mergedLabels(Labels, opened, typed) }));
      }}
    >
      <Field
        label="Labels, one per line"
        rows={5}
        value={text}
        example="zone=a"
        onChange={setText}
      />
      <p class="plan">
        Services choose machines by labels:{" "}
        <code>node.labels.zone == a</code>. Tasks whose constraints no longer fit move.
      </p>
    </Dialog>
  );
}

function Remove({ node, running, onClose }: Props) {
  const answers = node.state !== "down";
  const [anyway, setAnyway] = useState(false);
  const { isLoading, canMove, warnings } = useLeftData(node.id, "remove");
  const missing = node.role === "manager"
    ? "It is a manager: demote it first."
    : answers && !anyway
    ? "It still answers: run fleet leave there, or tick the box."
    : isLoading
    ? "Looking for its data…"
    : "";
  return (
    <Dialog
      title={`Remove ${node.name}`}
      confirm="Remove"
      danger
      missing={missing}
      onClose={onClose}
      onConfirm={async () => {
        await send("DELETE", `/api/nodes/${node.id}${anyway ? "?force=1" : ""}`);
        location.hash = "#/nodes";
      }}
    >
      <p class="plan">
        Its certificate is blocked from now on, and its {running}{" "}
        tasks start on other machines, where they fit. To come back, it must join again.
      </p>
      {warnings}
      {canMove && <p>To take the data along, drain the machine first.</p>}
      {answers && node.role !== "manager" && (
        <Check
          label="Remove it although it answers; containers that run there stay"
          value={anyway}
          onChange={setAnyway}
        />
      )}
    </Dialog>
  );
}

const HOUR_NS = 3_600e9;
const LIVES: readonly (readonly [string, number])[] = [
  ["an hour", HOUR_NS],
  ["a day", 24 * HOUR_NS],
  ["a week", 7 * 24 * HOUR_NS],
];

/**
 * The dialog for adding a node. It creates an expiring join token, and shows the command to run on
 * the new machine.
 */
export function AddNode({ onClose }: { onClose: () => void }) {
  const [role, setRole] = useState("worker");
  const [life, setLife] = useState(HOUR_NS);
  const [uses, setUses] = useState("1");
  const [command, setCommand] = useState("");
  const count = /^[1-9]\d{0,2}$/.test(uses.trim()) ? Number(uses) : undefined;
  if (command !== "") {
    return (
      <Dialog
        title="Add a machine"
        confirm="Done"
        wide
        isResult
        onClose={onClose}
        onConfirm={() => Promise.resolve()}
      >
        <p>Install fleet on the new machine, then run there, as root:</p>
        <Command text={command} />
        <p class="soft">
          The command works for {LIVES.find(([, ns]) => ns === life)![0]}, for {count}{" "}
          {count === 1 ? "machine" : "machines"}. It is not shown again. New machines appear on this
          page by themselves.
        </p>
      </Dialog>
    );
  }
  return (
    <Dialog
      title="Add a machine"
      confirm="Show the command"
      missing={count === undefined ? "Enter the number of machines, from 1 to 999." : ""}
      keepOpen
      onClose={onClose}
      onConfirm={async () => {
        const { Swarm } = await getJson<{ Swarm: { NodeID: string } }>("/api/info");
        const { ManagerStatus } = await getJson<{ ManagerStatus?: { Addr: string } }>(
          `/api/nodes/${Swarm.NodeID}`,
        );
        if (!ManagerStatus?.Addr) throw new Error("This manager has no address yet; try again.");
        const { Token } = await send<{ Token: string }>("POST", "/api/fleet/tokens/create", {
          Role: role,
          TTL: life,
          Uses: count,
        });
        setCommand(`fleet join --token ${shellWord(Token)} ${shellWord(ManagerStatus.Addr)}`);
      }}
    >
      <label class="field">
        Role
        <select value={role} onChange={(event) => setRole(event.currentTarget.value)}>
          <option value="worker">worker: runs tasks</option>
          <option value="manager">manager: also keeps the cluster's state</option>
        </select>
      </label>
      <label class="field">
        The command works for
        <select value={life} onChange={(event) => setLife(Number(event.currentTarget.value))}>
          {LIVES.map(([name, ns]) => <option key={name} value={ns}>{name}</option>)}
        </select>
      </label>
      <label class="field">
        Number of machines that may use it
        <input
          type="number"
          min={1}
          max={999}
          value={uses}
          onInput={(event) => setUses(event.currentTarget.value)}
        />
      </label>
    </Dialog>
  );
}
