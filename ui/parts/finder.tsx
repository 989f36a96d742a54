import { Search } from "lucide";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { findAll } from "../found.ts";
import { useStacks } from "../stack_rows.ts";
import { store } from "../store.ts";
import { Icon } from "./icon.tsx";

/**
 * The search dialog for services, stacks, nodes, networks and secrets. Pressing `/` opens it on any
 * page.
 */
export function Finder() {
  const element = useRef<HTMLDialogElement>(null);
  const [isOpen, setOpen] = useState(false);
  const [text, setText] = useState("");
  // Use a layout effect: it runs before the next key press, so no typed character is lost.
  useLayoutEffect(() => {
    setText("");
    element.current?.showModal();
  }, [isOpen]);
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const { target } = event;
      const types = target instanceof HTMLElement &&
        target.closest("input, textarea, [contenteditable], .xterm");
      if (event.key !== "/" || types || document.querySelector("dialog[open]")) return;
      event.preventDefault();
      setOpen(true);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const found = findAll(store, useStacks(), text);
  const go = (page: string) => {
    element.current?.close();
    location.hash = page;
  };
  return (
    <>
      <button type="button" onClick={() => setOpen(true)} class="find">
        <Icon of={Search} />Find…<kbd aria-hidden="true">/</kbd>
      </button>
      {isOpen && (
        <dialog ref={element} aria-label="Find" onClose={() => setOpen(false)}>
          <label class="field">
            Find an app, service, machine, network or secret
            <input
              type="search"
              value={text}
              onInput={(event) => setText(event.currentTarget.value)}
              onKeyDown={(event) => event.key === "Enter" && found[0] && go(found[0].page)}
            />
          </label>
          <ul class="plain found" aria-live="polite">
            {found.map(({ kind, name, page }) => (
              <li key={`${kind} ${name}`}>
                <a href={page} onClick={() => element.current?.close()}>{name}</a>{" "}
                <span class="soft">{kind}</span>
              </li>
            ))}
            {text !== "" && found.length === 0 && <li class="soft">Nothing has this name.</li>}
          </ul>
        </dialog>
      )}
    </>
  );
}
