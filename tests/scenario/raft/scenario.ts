import { Interpreter } from "./interpreter.ts";

/**
 * Runs the commands of a scenario, and returns the scenario's text with the actual output filled
 * in. Lines that start with `> ` are commands. The lines directly below a command are its expected
 * output, up to an empty line or the next command. Lines that start with `#` are comments.
 */
export function play(text: string): string {
  const interpreter = new Interpreter();
  const out: string[] = [];
  let inOutput = false;
  for (const line of text.trimEnd().split("\n")) {
    if (line.startsWith("> ")) {
      out.push(line);
      out.push(...interpreter.run(line.slice(2).trim()));
      inOutput = true;
    } else if (line === "" || line.startsWith("#")) {
      out.push(line);
      inOutput = false;
    } else if (!inOutput) {
      throw new Error(`neither a command nor output nor a remark: "${line}"`);
    }
  }
  return out.join("\n") + "\n";
}
