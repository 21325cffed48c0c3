// SPDX-License-Identifier: Apache-2.0
/**
 * Reads untrusted JSON within bounds, and checks its shape.
 *
 * Errors name the place and never the content: a wrong path or URL may lead to a secret, and every
 * reader of the status sees the message.
 */
import * as z from "zod";

/** The most octets of one file, reply or event. Consul sends about 2 KiB per instance. */
export const DOCUMENT_SIZE_MAX = 64 * 1024 * 1024;
/**
 * A value of two characters takes thirty times as much memory when parsed, so a limit on size is
 * not enough.
 */
const VALUES_MAX = 3_000_000;
const DEPTH_MAX = 100;
/** Characters searched for a typing error. Hand-written files are not longer. */
const SEARCHED_SIZE_MAX = 1024 * 1024;

export function parseJson(text: string): unknown {
  checkBounds(text);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`not valid JSON${locateSyntaxError(text, (error as Error).message)}`);
  }
}

/**
 * Describes where a syntax error is. For some errors V8 gives no position but quotes the text, so
 * the usual mistakes are searched for.
 */
function locateSyntaxError(text: string, message: string): string {
  const place = /\((line \d+) (column \d+)\)$/.exec(message);
  if (place !== null) return ` in ${place[1]}, ${place[2]}`;

  // Finds a comma before a closing bracket, or a line that begins with `//`, `/*` or `#`.
  const mistake = /,\s*[\]}]|^[ \t]*(?:\/[/*]|#)/m.exec(text.slice(0, SEARCHED_SIZE_MAX));
  if (mistake === null) return "";
  const line = text.slice(0, mistake.index).split("\n").length;
  return ` in line ${line}: ${mistake[0][0] === "," ? "a comma after the last item" : "a comment"}`;
}

/**
 * Throws if the text is nested too deeply or has too many values. Values are estimated from the
 * commas and opening brackets outside strings.
 */
function checkBounds(text: string): void {
  let depth = 0;
  let values = 0;
  let isQuoted = false;
  for (let i = 0; i < text.length; i += 1) {
    const character = text[i];
    if (character === '"') isQuoted = !isQuoted;
    else if (isQuoted) i += character === "\\" ? 1 : 0;
    else if (character === "]" || character === "}") depth -= 1;
    else if (character === "[" || character === "{" || character === ",") {
      if (character !== ",") depth += 1;
      values += 1;
      if (depth > DEPTH_MAX) throw new Error(`nested more than ${DEPTH_MAX} levels deep`);
      if (values > VALUES_MAX) throw new Error(`more than ${VALUES_MAX} values`);
    }
  }
}

export class ShapeError extends Error {
  readonly path: readonly (string | number)[];
  constructor(path: readonly (string | number)[], problem: string) {
    const steps = path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`));
    super(path.length === 0 ? problem : `${steps.join("").replace(/^\./, "")}: ${problem}`);
    this.path = path;
  }
}

export function requireShape<T>(schema: z.ZodType<T>, value: unknown): T {
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  const issue = error.issues[0]!;
  throw new ShapeError(issue.path as (string | number)[], describeIssue(issue));
}

function describeIssue(issue: z.core.$ZodIssue): string {
  if (issue.code === "invalid_type")
    return `expected ${TYPE_NAMES[issue.expected] ?? issue.expected}`;
  return issue.code === "custom" ? issue.message : "not a valid value";
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  object: "a mapping",
  string: "a text",
  number: "a number",
  boolean: "true or false",
};

/**
 * The schema of a list that counts as empty if it is null or missing, as programs in Go write it.
 * Unlike `z.array`, it stops at the first wrong item instead of collecting an issue for each of
 * millions.
 */
export function listOf<T>(item: z.ZodType<T>) {
  return z
    .custom<readonly unknown[]>(Array.isArray, "expected a list")
    .nullish()
    .transform((list, context) => {
      const items: T[] = [];
      for (const value of list ?? []) {
        const { data, error } = item.safeParse(value);
        if (error === undefined) {
          items.push(data);
          continue;
        }
        const issue = error.issues[0]!;
        const path = [items.length, ...issue.path];
        context.issues.push({ code: "custom", input: value, path, message: describeIssue(issue) });
        break;
      }
      return items;
    });
}

export type Mapping = Readonly<Record<string, unknown>>;

/**
 * The schema of labels and similar objects. Only the few values that are used are checked, when
 * they are read.
 */
export const mapping = z
  .custom<Mapping>(
    (value) => typeof value === "object" && !Array.isArray(value),
    "expected a mapping",
  )
  .nullish();
