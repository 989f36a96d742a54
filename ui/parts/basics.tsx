import { Inbox } from "lucide";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { inLocalTime } from "../format.ts";
import type { Loaded } from "../loading.ts";
import type { State } from "../states.ts";
import { Icon } from "./icon.tsx";

/** `children` say what to do, and `action` is the button that does it. */
export function Empty(
  { title, children, action }: {
    title: string;
    children?: ComponentChildren;
    action?: ComponentChildren;
  },
) {
  return (
    <div class="empty">
      <Icon of={Inbox} />
      <p class="empty-title">{title}</p>
      {children && <p>{children}</p>}
      {action && <div class="buttons">{action}</div>}
    </div>
  );
}

export function Badge({ tone, label }: State) {
  return <span class={`dot badge tone-${tone}`}>{label}</span>;
}

/** The heading of an object's page, with the link and the name of the page above it. */
export function Title(
  { name, state, above }: { name: string; state: State; above: readonly [string, string] },
) {
  return (
    <div class="title">
      <a href={above[0]}>{above[1]}</a>
      <h1>
        <Name of={name} />
      </h1>
      <Badge {...state} />
    </div>
  );
}

/** Grey placeholder bars that prevent layout shift while the content loads. */
export function Skeleton({ rows = 4 }: { rows?: number }) {
  return (
    <div class="skeleton" role="status" aria-label="Loading">
      {Array.from({ length: rows }, (_, i) => <div key={i} />)}
    </div>
  );
}

export function Failure({ message }: { message: string }) {
  return <p class="failure" role="alert">{inLocalTime(message)}</p>;
}

export function Warnings({ of }: { of: readonly (string | undefined)[] }) {
  return <>{of.map((text) => text && <p class="wrong" key={text}>{inLocalTime(text)}</p>)}</>;
}

/** Shown instead of an error while the page tries to resume a stream after a lost connection. */
export function CutNote() {
  return (
    <p class="soft" role="status">
      The connection was lost; trying again. Missed entries appear when it is back.
    </p>
  );
}

export function WhenLoaded<T>(
  { of, rows, children }: {
    of: Loaded<T>;
    rows?: number;
    children: (value: T) => ComponentChildren;
  },
) {
  if (of.kind === "loading") return <Skeleton {...(rows ? { rows } : {})} />;
  if (of.kind === "failed") return <Failure message={of.message} />;
  return <>{children(of.value)}</>;
}

export function Dot({ tone, label }: { tone: string; label?: string }) {
  return (
    <span class={`dot tone-${tone}`}>
      {label === undefined ? null : <span class="dot-label">{label}</span>}
    </span>
  );
}

/** A bar that is filled to the fraction `value / of`, with a text label. */
export function Bar(
  { value, of, label, tone = "idle" }: { value: number; of: number; label: string; tone?: string },
) {
  const fraction = of > 0 ? Math.min(1, value / of) : 0;
  return (
    <span class={`bar-row of-${tone}`}>
      <span
        class="bar"
        role="meter"
        aria-label={label}
        aria-valuemin={0}
        aria-valuemax={Math.max(of, value, 1)}
        aria-valuenow={value}
        aria-valuetext={label}
      >
        <span class={`bar-fill tone-${tone}`} style={{ width: `${fraction * 100}%` }} />
      </span>
      <span class="bar-label">{label}</span>
    </span>
  );
}

export function Facts({ rows }: { rows: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(rows).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value === "" || value === undefined ? "none" : value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Labels({ of }: { of: Readonly<Record<string, string>> }) {
  const entries = Object.entries(of).sort(([a], [b]) => a < b ? -1 : 1);
  if (entries.length === 0) return <>none</>;
  return (
    <span class="chips">
      {entries.map(([key, value]) => (
        <span class="chip" key={key}>{value === "" ? key : `${key}=${value}`}</span>
      ))}
    </span>
  );
}

/** Where a table is narrow, each row becomes a block of labelled values. */
export function Table(
  { caption, head, children }: {
    caption: string;
    head: readonly string[];
    children: ComponentChildren;
  },
) {
  const labels = head.map((name, i) => [`--head-${i + 1}`, name ? JSON.stringify(name) : "none"]);
  return (
    <div class="table-scroll" tabIndex={0} role="group" aria-label={caption}>
      <table style={Object.fromEntries(labels)}>
        <caption class="hidden-text">{caption}</caption>
        <thead>
          <tr>
            {head.map((name, i) => (
              <th key={i} scope="col">
                {name || (
                  <span class="hidden-text">{i === head.length - 1 ? "Actions" : "Notes"}</span>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

export interface DialogProps {
  readonly title: string;
  readonly confirm: string;
  readonly danger?: boolean;
  /** Whether the dialog is wide, for example for a large form. */
  readonly wide?: boolean;
  /** Why the user cannot confirm the change yet; empty if they can. */
  readonly missing?: string;
  /**
   * Whether the dialog stays open after the change, to show its result. It then cannot be closed
   * while it works, because a result such as a password is shown only once.
   */
  readonly keepOpen?: boolean;
  /** True for a dialog that only shows a result. Such a dialog has nothing to cancel. */
  readonly isResult?: boolean;
  /** The dialog's body: the form fields and a description of the change's effect. */
  readonly children: ComponentChildren;
  /** Makes the change. If it returns warnings, the dialog stays open and shows them. */
  readonly onConfirm: () => Promise<void | readonly string[]>;
  readonly onClose: () => void;
}

/**
 * A dialog that describes a change and asks the user to confirm it. After confirmation, the dialog
 * performs the change and shows any error.
 */
export function Dialog(
  props: DialogProps,
) {
  const { title, confirm, danger, wide, missing = "", keepOpen, isResult, children, onClose } =
    props;
  const element = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [warnings, setWarnings] = useState<readonly string[]>();
  useEffect(() => element.current?.showModal(), []);
  const awaitsResult = busy && keepOpen && !warnings;
  const run = async () => {
    setBusy(true);
    setError("");
    try {
      const result = await props.onConfirm();
      if (Array.isArray(result) && result.length > 0) setWarnings(result);
      else if (keepOpen) setBusy(false);
      else element.current?.close();
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
      setBusy(false);
    }
  };
  const body = warnings && (
    <>
      <div role="status">
        <p>The change is made, with warnings:</p>
        <Warnings of={warnings} />
      </div>
      <div class="buttons">
        <button type="button" class="primary" autoFocus onClick={() => element.current?.close()}>
          Done
        </button>
      </div>
    </>
  );
  return (
    <dialog
      ref={element}
      class={wide ? "wide" : ""}
      aria-labelledby="dialog-title"
      closedby={awaitsResult ? "none" : "closerequest"}
      onCancel={(event) => awaitsResult && event.preventDefault()}
      onClose={onClose}
    >
      <h2 id="dialog-title">{title}</h2>
      {body ?? (
        <>
          {children}
          {missing && <p class="missing" role="status">{missing}</p>}
          {error && <Failure message={error} />}
          <div class="buttons">
            {!isResult && (
              <button
                type="button"
                disabled={awaitsResult}
                onClick={() => element.current?.close()}
              >
                Cancel
              </button>
            )}
            <button
              type="button"
              class={danger ? "danger" : "primary"}
              disabled={busy || missing !== ""}
              onClick={() => void run()}
            >
              {busy ? "Working…" : confirm}
            </button>
          </div>
        </>
      )}
    </dialog>
  );
}

/** A name that wraps at its separators, not in the middle of a word. */
export function Name({ of }: { of: string }) {
  return (
    <>{of.split(/(?<=[-_./:])/).flatMap((part, i) => i === 0 ? [part] : [<wbr key={i} />, part])}</>
  );
}

/**
 * Clears a file field before the user chooses a file again. Otherwise, browsers report no change if
 * the user chooses the same file, although its content may be new.
 */
export function forgetFile({ currentTarget }: { currentTarget: HTMLInputElement }): void {
  currentTarget.value = "";
}

/** The message for a chosen file that the browser could not read. */
export function unreadable({ name }: File): string {
  return `The browser cannot read ${name}: check the file's permissions and choose it again.`;
}

/**
 * Attributes for input fields whose text must stay exactly as typed. Without these attributes,
 * phone keyboards capitalize the first letter.
 */
export const VERBATIM = { spellcheck: false, autocapitalize: "none" } as const;

/** Displays a command or secret, with a button that copies it to the clipboard. */
export function Command({ text }: { text: string }) {
  const [copied, setCopied] = useState(false);
  return (
    <div class="command">
      <code>{text}</code>
      <button
        type="button"
        data-shows
        onClick={() => void navigator.clipboard.writeText(text).then(() => setCopied(true))}
      >
        {copied ? "Copied" : "Copy"}
      </button>
    </div>
  );
}
