/** An app's volumes, and each set of its kept trees, as folded tables. */
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { isOperator } from "../api.ts";
import { backupsPage, DATA_PAGE } from "../backups/paths.ts";
import { ago, bytes, counted, dateTime, inLocalTime } from "../format.ts";
import { showPage } from "../hooks.ts";
import { Bar, Name, Table } from "../parts/basics.tsx";
import type { DataGroup, KeptSet } from "./by_app.ts";
import {
  isPersonsFolder,
  isPrunedOnlyById,
  keptText,
  type KeptTree,
  REASONS,
  UNIQUE_TEXT,
} from "@/src/features/volumes/kept/kept_tree.model.ts";

const ACTIONS = { move: "Move…", copies: "Copies…", remove: "Remove…" } as const;

/** `on h1, 2.8 GiB`. */
function extent(all: readonly Pick<KeptTree, "Node" | "Bytes">[]): string {
  const sizes = all.flatMap(({ Bytes }) => Bytes ?? []);
  const sum = `, ${bytes(sizes.reduce((a, b) => a + b, 0))}${sizes.length < all.length ? "+" : ""}`;
  return `on ${[...new Set(all.map(({ Node }) => Node))].join(", ")}${sizes.length > 0 ? sum : ""}`;
}

/** The volumes are unfolded with `isOpen`, and while something is wrong with one. */
export function Folds(
  { of: { used, unused, kept }, owner, isOpen, isClone = false }: {
    of: DataGroup;
    owner: string;
    isOpen: boolean;
    isClone?: boolean | undefined;
  },
) {
  return (
    <>
      {[used, unused].map((volumes, i) =>
        volumes.length > 0 && (
          <details key={i} class="folded" open={isOpen || volumes.some(troubleOf)} data-volumes>
            <summary>
              {counted(volumes.length, i > 0 && used.length > 0 ? "unused volume" : "volume")}{" "}
              <span class="soft">{extent(volumes)}</span>
            </summary>
            <Table
              caption={`Volumes of ${owner}`}
              head={["Volume", "Machine", "Size", "Last backup", "State", ""]}
            >
              {volumes.map((one) => (
                <VolumeRow key={`${one.NodeID} ${one.Name}`} volume={one} isOfClone={isClone} />
              ))}
            </Table>
          </details>
        )
      )}
      {kept.map((set) => <KeptFold key={set.time} set={set} />)}
    </>
  );
}

function troubleOf(volume: ListedVolume): string | undefined {
  if (volume.Available) return volume.Note ?? volume.CopyProblem ?? volume.BackupProblem;
  if (volume.Removed) return "the machine was removed";
  if (volume.Replaced) return "the data was replaced by other data";
  return volume.Missing ? "the data is missing on the machine" : "the machine does not answer";
}

function VolumeRow({ volume, isOfClone }: { volume: ListedVolume; isOfClone: boolean }) {
  const { Name: name, Node, NodeID, Bytes, BackupAt, Aliases, Copies } = volume;
  const actions = Object.entries(ACTIONS).filter(([key]) => key !== "move" || volume.Available);
  return (
    <tr>
      <td>
        <Name of={name} />
        {Aliases && <div class="soft">{Aliases.join(", ")}</div>}
      </td>
      <td>
        {Node}
        {Copies.map(({ Node, At }) => (
          <div class="soft" key={Node}>copy on {Node}, {ago(Date.parse(At))} old</div>
        ))}
      </td>
      <td class="number">{Bytes !== undefined && bytes(Bytes)}</td>
      <td class="number">
        {BackupAt ? `${ago(Date.parse(BackupAt))} ago` : volume.LeftOut ? "left out" : "never"}
      </td>
      <td class="reason">
        <VolumeState volume={volume} />
      </td>
      <td class="actions">
        {isOperator() && !isOfClone && (
          <a class="button" href={backupsPage(name)}>
            Backups <span class="hidden-text">of {name}</span>
          </a>
        )}
        {isOperator() && actions.map(([key, label]) => (
          <button
            key={key}
            type="button"
            onClick={() => showPage(`${DATA_PAGE}/${key}/${NodeID}/${encodeURIComponent(name)}`)}
          >
            {label} <span class="hidden-text">{name} on {Node}</span>
          </button>
        ))}
      </td>
    </tr>
  );
}

function VolumeState({ volume }: { volume: ListedVolume }) {
  const { Move, Tasks, Slots = [] } = volume;
  if (Move) {
    const { Bytes = 0, Total = 0, ToName } = Move;
    return <Bar value={Bytes} of={Total} tone="busy" label={`is being moved to ${ToName}`} />;
  }
  const trouble = troubleOf(volume);
  const users = [...new Set([...Tasks, ...Slots])]
    .map((slot) => Tasks.includes(slot) ? slot : `${slot} (not running)`).join(", ");
  return (
    <>
      {trouble && <div class="wrong">{inLocalTime(trouble)}</div>}
      <span class="soft">
        <Name of={users ? `used by ${users}` : "not in use"} />
      </span>
    </>
  );
}

function KeptFold({ set: { time, parts } }: { set: KeptSet }) {
  const [, { title }] = Object.entries(REASONS)
    .find(([reason]) => parts.some(({ Reason }) => Reason === reason))!;
  const volumes = new Set(parts.map(({ Name }) => Name)).size;
  return (
    <details class="folded" data-aside>
      <summary>
        {title}{" "}
        <span class="soft">
          {time && `${dateTime(Date.parse(time))}, `}
          {counted(volumes, "volume")} {extent(parts)}
        </span>
      </summary>
      <Table caption={title} head={["Volume", "Machine", "Size", "Kept until", "Content", ""]}>
        {parts.map((part) => <KeptRow key={`${part.Node} ${part.ID}`} part={part} />)}
      </Table>
    </details>
  );
}

function KeptUntil({ tree }: { tree: KeptTree }) {
  if (tree.Until) return <>{dateTime(Date.parse(tree.Until))}</>;
  if (tree.Reason === "previous") return <>the next copy</>;
  if (isPersonsFolder(tree)) return <>you delete the folder</>;
  const id = isPrunedOnlyById(tree) && <Name of={` ${shellWord(tree.ID)}`} />;
  return <code>fleet volume prune{id}</code>;
}

function KeptRow({ part }: { part: KeptTree }) {
  const { ID, Name: name, Node, NodeID, Bytes, SharedBytes, LastBecause } = part;
  return (
    <tr>
      <td title={ID}>
        <Name of={name} />
      </td>
      <td>{Node}</td>
      <td class="number">
        {Bytes !== undefined && bytes(Bytes)}
        {SharedBytes !== undefined && <div class="soft">{bytes(SharedBytes)} shared</div>}
      </td>
      <td>
        <KeptUntil tree={part} />
      </td>
      <td class="reason">
        {inLocalTime(keptText(part))}
        {!part.CanComeBack && part.Reason !== "unfinished" && (
          <div>
            To get the files:{" "}
            <code>
              fleet volume restore --to FOLDER <Name of={shellWord(ID)} />
            </code>
          </div>
        )}
        {part.IsUnique && <div>{UNIQUE_TEXT}</div>}
        {LastBecause && <div class="wrong">{LastBecause}</div>}
      </td>
      <td class="actions">
        {isOperator() && part.CanComeBack && (
          <button
            type="button"
            onClick={() => showPage(`${DATA_PAGE}/back/${Node}/${encodeURIComponent(ID)}`)}
          >
            Bring back… <span class="hidden-text">{ID}</span>
          </button>
        )}
        {isOperator() && part.Reason === "left" && (
          <button
            type="button"
            onClick={() => showPage(`${DATA_PAGE}/remove/${NodeID}/${encodeURIComponent(name)}`)}
          >
            {ACTIONS.remove} <span class="hidden-text">{name} on {Node}</span>
          </button>
        )}
      </td>
    </tr>
  );
}
