// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of agent.yaml into a flat list of keys and text values, which parse-options.ts
 * validates.
 *
 * The format is YAML, but its values are often shell commands, which YAML would refuse or change:
 * `fetchCheck: [ -s "$FILE" ]` would be a list, and `! grep -q bad "$FILE"` would lose its `!`. So
 * a file of only unindented lines is first read line by line, and then as YAML.
 */
import { EVENT_ID, type Event, getScalarValue, SCALAR_STYLE, type ScalarEvent } from "js-yaml";
import { parseYamlEvents, type YamlEvents } from "../../base/common/yaml.ts";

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
export function parseAgentReadings(text: string): readonly Reading[] {
  const lines = text.split(/\r?\n/);
  const isFlat = lines.every((line) => /^(?:[A-Za-z]|$)/.test(withoutComment(line)));
  return isFlat ? [readLines(lines), readYaml(text)] : [readYaml(text)];
}

function readYaml(text: string): Reading {
  // YAML would read `*:8080` as an alias and `[::1]:8080` as a list, so the address is quoted
  // first.
  const quoted = text.replace(/^(listen: +)((?:\*|\[[\w:.]+\]):\d+)/m, '$1"$2"');
  const parsed = parseYamlEvents(quoted);
  if ("kind" in parsed)
    return { entries: [], faults: [{ line: parsed.line, text: parsed.reason }] };

  const entries: Entry[] = [];
  const faults: AgentFault[] = [];
  const readMapping = ({ children }: YamlNode, prefix: string): void => {
    for (let i = 0; i < children.length; i += 2) {
      const [name, node] = [children[i]!, children[i + 1]!];
      const key = `${prefix}${name.text ?? "?"}`;
      const line = parsed.text.slice(0, name.at).split("\n").length;
      if (GROUP_KEYS.includes(key) && node.type === EVENT_ID.MAPPING) {
        readMapping(node, `${key}.`);
        continue;
      }

      const isList = LIST_KEYS.includes(key);
      const items = isList && node.type === EVENT_ID.SEQUENCE ? node.children : [node];
      const texts = items.map((item) => item.text);
      const expected = isList ? "a list of values" : "one value; put it in quotes";
      if (texts.includes(null)) faults.push({ line, text: `${key}: must be ${expected}` });
      else entries.push({ key, line, value: texts.join(" ") });
    }
  };

  const [root, ...others] = buildNodes(parsed).flatMap(({ children }) => children);
  if (others.length === 0 && root?.type === EVENT_ID.MAPPING) readMapping(root, "");
  else if (others.length > 0 || (root !== undefined && root.text !== ""))
    faults.push({ line: 0, text: "the file must consist of lines of the form `key: value`" });
  return { entries, faults };
}

interface YamlNode {
  readonly type: Event["type"];
  /** A scalar as written, so that a name such as `1e3` stays a name. Null for other nodes. */
  readonly text: string | null;
  /** The offset of a scalar. */
  readonly at: number;
  /** In a mapping, keys and values alternate. */
  readonly children: YamlNode[];
}

/** Returns the documents. An alias is replaced by the node of its anchor, if there is one. */
function buildNodes({ text, events }: YamlEvents): YamlNode[] {
  const documents: YamlNode[] = [];
  const open = [documents];
  const anchors = new Map<string, YamlNode>();
  for (const event of events) {
    if (event.type === EVENT_ID.POP) {
      open.pop();
      continue;
    }

    const isScalar = event.type === EVENT_ID.SCALAR;
    const node: YamlNode = {
      type: event.type,
      text: isScalar ? readScalar(text, event) : null,
      at: isScalar ? Math.max(0, event.valueStart) : 0,
      children: [],
    };
    const anchor = "anchorStart" in event ? text.slice(event.anchorStart, event.anchorEnd) : "";
    if (event.type === EVENT_ID.ALIAS) {
      open.at(-1)!.push(anchors.get(anchor) ?? node);
      continue;
    }

    anchors.set(anchor, node);
    open.at(-1)!.push(node);
    if (!isScalar) open.push(node.children);
  }
  return documents;
}

function readScalar(text: string, event: ScalarEvent): string {
  const value = getScalarValue(text, event);
  const isNull = event.style === SCALAR_STYLE.PLAIN && /^(?:~|null|Null|NULL)$/.test(value);
  return isNull ? "" : value.trim();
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
