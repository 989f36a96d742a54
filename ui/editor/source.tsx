import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Skeleton } from "../parts/basics.tsx";
import { Field } from "../parts/field.tsx";
import type { Mirror } from "./code_mirror.ts";
import { lineFault } from "./line_fault.ts";

const LABEL = "Compose file";
const EXAMPLE = `services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]`;

interface Props {
  readonly text: string;
  readonly error: string;
  readonly onChange: (text: string) => void;
  readonly onOpen: (mirror: Mirror) => void;
}

/** The compose file in CodeMirror, or in a text area if the editor's code does not arrive. */
export function Source(props: Props) {
  const { text, error, onChange, onOpen } = props;
  const parent = useRef<HTMLDivElement>(null);
  const newest = useRef(props);
  newest.current = props;
  const [mirror, setMirror] = useState<Mirror>();
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    let opened: Mirror | undefined;
    import("./code_mirror.ts").then(({ openMirror }) => {
      if (!parent.current) return;
      opened = openMirror(parent.current, {
        label: LABEL,
        example: EXAMPLE,
        text: newest.current.text,
        onChange: (typed) => newest.current.onChange(typed),
      });
      setMirror(opened);
      onOpen(opened);
    }, () => setFailed(true));
    return () => opened?.close();
  }, []);
  // A later effect could overwrite a newer keystroke.
  useLayoutEffect(() => mirror?.setText(text), [mirror, text]);
  useEffect(() => mirror?.showFault(lineFault(error)), [mirror, error]);
  if (hasFailed) return <Field label={LABEL} rows={20} value={text} onChange={onChange} />;
  return (
    <div class="field">
      {LABEL}
      <div class="mirror">
        {!mirror && <Skeleton />}
        <div ref={parent} />
      </div>
    </div>
  );
}
