/** Shell builtins and reserved words. */
const OWN = new Set(
  (": . [ [[ break cd compgen complete continue declare echo eval exit export false hash kill local printf pwd " +
    "read return set shift test times trap true type ulimit umask unset wait esac fi done in")
    .split(" "),
);
/** Words that can precede a command on the same line. */
const BEFORE = new Set(
  "! { } if then else elif while until do time exec command run run_quietly".split(" "),
);

/**
 * Returns the programs that a shell script starts, taken from the first word of each command.
 * Excludes builtins, the script's own functions, and names that contain a variable.
 */
export function shellCommands(script: string): Set<string> {
  const functions = new Set([...script.matchAll(/^\s*(\w+)\s*\(\)/gm)].map(([, name]) => name!));
  const found = new Set<string>();
  const reader = new Reader(script, (words) => {
    let at = 0;
    while (BEFORE.has(words[at] ?? "") || /^(\w+\+?=|-)/.test(words[at] ?? "")) at++;
    const name = (words[at] ?? "").replace(/^.*\//, "");
    if (/^[a-z][\w.+-]*$/.test(name) && !OWN.has(name) && !functions.has(name)) found.add(name);
  });
  reader.read();
  return found;
}

/** A simple shell script parser that only finds commands. It replaces quoted text with `$`. */
class Reader {
  #at = 0;
  /** End markers of here-documents that begin on the next line. */
  #texts: string[] = [];
  /** For each enclosing `case`: whether a pattern comes next. */
  #patterns: boolean[] = [];

  constructor(readonly text: string, readonly onCommand: (words: readonly string[]) => void) {}

  /** Reads commands up to the character `end`, or to the end of the script. */
  read(end?: string): void {
    let words: string[] = [];
    let word = "";
    let skip = false;
    const endWord = () => {
      if (word !== "" && !skip) words.push(word);
      if (word !== "") skip = false;
      word = "";
    };
    const endCommand = (by: string) => {
      endWord();
      if (words[0] === "esac") this.#patterns.pop();
      if (this.#patterns.at(-1) && words[0] !== "esac") {
        if (by === ")") this.#patterns[this.#patterns.length - 1] = false;
      } else if (words[0] === "case") this.#patterns.push(by !== ")");
      else if (words[0] !== "for" && words.length > 0) this.onCommand(words);
      words = [];
    };
    while (this.#at < this.text.length) {
      const char = this.text[this.#at]!;
      if (char === end && !(end === ")" && this.#patterns.at(-1))) break;
      this.#at++;
      if (char === "\\") word += this.text[this.#at++] === "\n" ? "" : "$";
      else if (char === "'") {
        this.#at = this.#after("'");
        word += "$";
      } else if (char === '"') {
        this.#quoted();
        word += "$";
      } else if (char === "$") {
        this.#variable();
        word += "$";
      } else if (char === "#" && word === "") this.#at = this.#after("\n") - 1;
      else if (char === "<" || char === ">") {
        if (/^\d*$/.test(word)) word = "";
        endWord();
        const [, text] = /^<-?\s*['"]?(\w+)['"]?/.exec(this.text.slice(this.#at)) ?? [];
        if (char === "<" && text) this.#texts.push(text);
        while (/[<>&-]/.test(this.text[this.#at] ?? "")) this.#at++;
        skip = true;
      } else if (char === "\n") {
        endCommand(char);
        this.#skipTexts();
      } else if (/[;&|()]/.test(char)) {
        endCommand(char);
        if (char === ";" && this.text[this.#at] === ";") {
          this.#at++;
          if (this.#patterns.length > 0) this.#patterns[this.#patterns.length - 1] = true;
        }
      } else if (/\s/.test(char)) {
        endWord();
        // The first pattern can be on the same line as `case`.
        if (words[0] === "case" && words[2] === "in") {
          this.#patterns.push(true);
          words = [];
        }
      } else word += char;
    }
    endCommand("");
    this.#at++;
  }

  #after(what: string): number {
    const found = this.text.indexOf(what, this.#at);
    return found < 0 ? this.text.length : found + 1;
  }

  #quoted(): void {
    while (this.#at < this.text.length) {
      const char = this.text[this.#at++];
      if (char === '"') return;
      if (char === "\\") this.#at++;
      else if (char === "$") this.#variable();
    }
  }

  /** Skips the expression after a dollar sign. For `$(…)`, reports the commands inside it. */
  #variable(): void {
    const next = this.text[this.#at];
    if (next === "{") this.#at = this.#after("}");
    else if (this.text.startsWith("((", this.#at)) this.#at = this.#after("))") + 1;
    else if (next === "(") {
      this.#at++;
      const patterns = this.#patterns;
      this.#patterns = [];
      this.read(")");
      this.#patterns = patterns;
    } else while (/\w/.test(this.text[this.#at] ?? "")) this.#at++;
  }

  #skipTexts(): void {
    for (const end of this.#texts) {
      const found = new RegExp(`^\\s*${end}$`, "m").exec(this.text.slice(this.#at));
      this.#at = found ? this.#at + found.index + found[0].length : this.text.length;
    }
    this.#texts = [];
  }
}
