import { shellCommands } from "./shell_commands.ts";

/** Functions whose first argument names the program to start. */
const COMMANDS = new Set(["Deno.Command", "MeasuredCommand", "spawn", "execFile", "mountTool"]);
/** Functions whose first argument is a list that begins with the program. */
const WITH_LISTS = new Set([
  ...["runTool", "run", "capture", "must", "exec", "#inside", "#enter", "#show", "#run"],
]);
const SHELLS = /^(?:.*\/)?(?:ba|da)?sh$/;
const MAX_DEPTH = 8;
/** Parsing takes most of the time, and only a file with one of these texts can start a program. */
const MAY_START = new RegExp(
  `(?<!\\w)(?:${[...COMMANDS, ...WITH_LISTS].join("|")})[!?.\\s]*[(<]|["']-c["']|#!/bin/sh|set -e`,
);

type Node = Deno.lint.Node;

/** Whether a list contains the arguments of a `Deno.Command`. */
const isArguments = ({ parent }: Deno.lint.ArrayExpression) =>
  parent.type === "Property" && parent.key.type === "Identifier" && parent.key.name === "args";

/**
 * The programs that a source file starts, including those in its shell scripts. If a program's name
 * is only known at run time, the result contains the expression for it, such as `?program`.
 */
export function startedPrograms(
  file: string,
  source: string,
  options: { readonly scripts: boolean } = { scripts: true },
): Set<string> {
  const found = new Set<string>();
  if (!MAY_START.test(source)) return found;
  const values = new Map<string, Node>();
  const starts: Node[] = [];
  const lists: Node[] = [];
  const texts: string[] = [];
  const scripts: Node[] = [];

  /**
   * The program that an expression names, without its folder; undefined if the name is only known
   * at run time.
   */
  const nameOf = (node: Node | null | undefined, depth = 0): string | undefined => {
    if (!node || depth > MAX_DEPTH) return undefined;
    switch (node.type) {
      case "Literal":
        return String(node.value).replace(/^.*\//, "");
      case "ArrayExpression":
        return nameOf(node.elements[0] as Node, depth + 1);
      case "SpreadElement":
        return nameOf(node.argument, depth + 1);
      case "Identifier":
        return nameOf(values.get(node.name), depth + 1);
    }
  };
  const add = (name: string | undefined) => {
    if (name !== undefined && /^(\?|\w[\w.+-]*$)/.test(name)) found.add(name);
  };

  const plugin: Deno.lint.Plugin = {
    name: "programs",
    rules: {
      started: {
        create(context) {
          const text = (node: Node) => context.sourceCode.getText(node);
          const start = (callee: Node, first: Node | undefined) => {
            const name = callee.type === "MemberExpression" && text(callee) !== "Deno.Command"
              ? text(callee.property)
              : text(callee);
            if (COMMANDS.has(name) && first) starts.push(first);
            if (WITH_LISTS.has(name) && first) lists.push(first);
          };
          return {
            VariableDeclarator(node) {
              if (node.id.type === "Identifier" && node.init) values.set(node.id.name, node.init);
            },
            NewExpression: (node) => start(node.callee, node.arguments[0] as Node),
            CallExpression: (node) => start(node.callee, node.arguments[0] as Node),
            ArrayExpression(node) {
              const words = node.elements.map((e) => e?.type === "Literal" ? String(e.value) : "");
              const at = words.indexOf("-c");
              const byShell = at === 0 ? isArguments(node) : SHELLS.test(words[at - 1] ?? "");
              if (byShell && node.elements[at + 1]) scripts.push(node.elements[at + 1] as Node);
            },
            TemplateLiteral(node) {
              const whole = node.quasis.map(({ cooked }) => cooked).join("$");
              if (/^(#!\/bin\/sh|set -e)\n/.test(whole)) texts.push(whole);
            },
            "Program:exit"() {
              for (const node of starts) add(nameOf(node) ?? `?${text(node)}`);
              for (const node of lists) {
                const list = node.type === "Identifier" ? values.get(node.name) : node;
                if (list?.type !== "ArrayExpression") continue;
                const name = nameOf(list);
                add(name);
                // `nsenter` starts a program in another namespace: that program counts, too.
                if (name === "nsenter") add(nameOf(list.elements[1] as Node));
              }
              for (const script of scripts) {
                const node = script.type === "Identifier" ? values.get(script.name) : script;
                if (node?.type === "Literal") texts.push(String(node.value));
                if (node?.type === "TemplateLiteral") {
                  texts.push(node.quasis.map(({ cooked }) => cooked).join("$"));
                }
              }
            },
          };
        },
      },
    },
  };
  Deno.lint.runPlugin(plugin, file, source);
  for (const script of options.scripts ? texts : []) {
    for (const name of shellCommands(script)) found.add(name);
  }
  for (const name of found) if (SHELLS.test(name)) found.delete(name);
  return found;
}
