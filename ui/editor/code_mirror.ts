/** CodeMirror, set up for YAML. `editor.css` has its colours. */
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { syntaxHighlighting } from "@codemirror/language";
import { StateEffect, StateField, type Text } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import type { LineFault } from "./line_fault.ts";

export interface Mirror {
  setText(text: string): void;
  showFault(fault: LineFault | undefined): void;
  selectLine(line: number): void;
  close(): void;
}

const lineOf = (doc: Text, line: number) => doc.line(Math.min(Math.max(line, 1), doc.lines));
const faultChanged = StateEffect.define<LineFault | undefined>();
const faultMark = StateField.define({
  create: () => Decoration.none,
  update(marks, { effects, changes, newDoc }) {
    const effect = effects.find((one) => one.is(faultChanged));
    if (!effect) return marks.map(changes);
    if (!effect.value) return Decoration.none;
    const mark = Decoration.line({ attributes: { "data-fault": effect.value.sentence } });
    return Decoration.set(mark.range(lineOf(newDoc, effect.value.line).from));
  },
  provide: (field) => EditorView.decorations.from(field),
});

export function openMirror(
  parent: HTMLElement,
  { label, text, example, onChange }: {
    label: string;
    text: string;
    example: string;
    onChange: (text: string) => void;
  },
): Mirror {
  const view = new EditorView({
    parent,
    doc: text,
    extensions: [
      EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>("meta[name=nonce]")!.content),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.lineWrapping,
      EditorView.updateListener.of(({ docChanged, state }) => {
        if (docChanged) onChange(state.doc.toString());
      }),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      history(),
      lineNumbers(),
      placeholder(example),
      yaml(),
      syntaxHighlighting(classHighlighter),
      faultMark,
    ],
  });
  return {
    setText(text) {
      const [{ doc }, insert] = [view.state, view.state.toText(text)];
      if (!doc.eq(insert)) view.dispatch({ changes: { from: 0, to: doc.length, insert } });
    },
    showFault: (fault) => view.dispatch({ effects: faultChanged.of(fault) }),
    selectLine(line) {
      const { from: anchor, to: head } = lineOf(view.state.doc, line);
      view.dispatch({ selection: { anchor, head }, scrollIntoView: true });
      view.focus();
    },
    close: () => view.destroy(),
  };
}
