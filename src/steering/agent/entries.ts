// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of agent.yaml into a flat list of keys and text values, which parse-options.ts
 * validates.
 *
 * The format is YAML, but its values are often shell commands, which YAML would refuse or change:
 * `fetchCheck: [ -s "$FILE" ]` would be a list, and `! grep -q bad "$FILE"` would lose its `!`. So
 * a file of only unindented lines is first read line by line, and then as YAML.
 */
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument } from "yaml";

export interface AgentFault {
  /** 0 for the file as a whole. */
  readonly line: number;
  readonly text: string;
}

export interface Entry {
  /** Nested keys are joined by dots. */
  readonly key: string;
  readonly line: number;
  /** Items of a list are joined by spaces. */
  readonly value: string;
}

/** The result of one way of parsing the file: line by line, or as YAML. */
export interface Reading {
  readonly entries: readonly Entry[];
  readonly faults: readonly AgentFault[];
}

const LIST_KEYS: readonly string[] = ["ports", "interfaces", "push"];
const GROUP_KEYS: readonly string[] = ["number", "capacity"];
const LINE = /^([A-Za-z][\w.-]*)\s*:(?:\s+(.*))?$/;

/** Parses the text in each way that applies. The caller uses the first reading without an error. */
export function parseAgentReadings(written: string): readonly Reading[] {
  const text = written.replace(/^\uFEFF/, "");
  const lines = text.split(/\r?\n/);
  const isFlat = lines.every((line) => /^(?:[A-Za-z]|$)/.test(withoutComment(line)));
  return isFlat ? [readLines(lines), readYaml(text)] : [readYaml(text)];
}

function readYaml(text: string): Reading {
  const lineCounter = new LineCounter();
  const lineAt = (offset = 0): number => lineCounter.linePos(offset).line;
  // YAML would read `*:8080` as an alias and `[::1]:8080` as a list, so the address is quoted
  // first.
  const quoted = text.replace(/^(listen: +)((?:\*|\[[\w:.]+\]):\d+)/m, '$1"$2"');
  const document = parseDocument(quoted, { lineCounter, prettyErrors: false, uniqueKeys: false });
  const faults = document.errors.map(({ pos, message }) => ({
    line: lineAt(pos[0]),
    text: message,
  }));

  const entries: Entry[] = [];
  const resolveAlias = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node);

  const readMapping = (mapping: unknown, prefix: string): void => {
    if (!isMap(mapping))
      return void faults.push({
        line: 0,
        text: "the file must consist of lines of the form `key: value`",
      });
    for (const pair of mapping.items) {
      const key = `${prefix}${scalarText(pair.key) ?? "?"}`;
      const line = lineAt(isScalar(pair.key) ? pair.key.range?.[0] : 0);
      const node = resolveAlias(pair.value);
      if (GROUP_KEYS.includes(key) && isMap(node)) {
        readMapping(node, `${key}.`);
        continue;
      }

      const isList = LIST_KEYS.includes(key);
      const texts = (isList && isSeq(node) ? node.items.map(resolveAlias) : [node]).map(scalarText);
      const expected = isList ? "a list of values" : "one value; put it in quotes";
      if (texts.includes(null)) faults.push({ line, text: `${key}: must be ${expected}` });
      else entries.push({ key, line, value: texts.join(" ") });
    }
  };

  if (faults.length === 0 && scalarText(document.contents) !== "")
    readMapping(document.contents, "");
  return { entries, faults };
}

/** Returns a scalar as written, so that a name such as `1e3` stays a name. Null for other nodes. */
function scalarText(node: unknown): string | null {
  if (node === null) return "";
  if (!isScalar(node)) return null;
  return node.value === null ? "" : (node.source ?? String(node.value)).trim();
}

function readLines(lines: readonly string[]): Reading {
  const faults: AgentFault[] = [];
  const entries = lines.flatMap((written, i): readonly Entry[] => {
    const plain = withoutComment(written);
    const [, key, value = ""] = LINE.exec(plain) ?? [];

    const line = i + 1;
    if (key === undefined) {
      if (plain !== "") faults.push({ line, text: "this line must have the form `key: value`" });
      return [];
    }

    // Two values make no sense literally, and are parsed as YAML: a list, and a quoted text that
    // was cut off at a `#` inside the quotes.
    const isList = LIST_KEYS.includes(key) && value.startsWith("[");
    const isCut = /^(?:"[^"]*|'[^']*)$/.test(value);
    const asYaml = isList || isCut ? readYaml(written) : null;
    if (isList) faults.push(...asYaml!.faults.map(({ text }) => ({ line, text })));

    const literal = /^(["'])(.*)\1$/.exec(value)?.[2] ?? value;
    return [{ key, line, value: asYaml?.entries[0]?.value ?? literal }];
  });
  return { entries, faults };
}

function withoutComment(line: string): string {
  return line.replace(/^#.*|\s#.*$/, "").trimEnd();
}
