// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a part of the configuration with a zod schema, and converts zod's errors (*issues*) to
 * faults with positions and clear messages.
 *
 * zod reports the path and the kind of an error. It does not know lines, its messages are general
 * ("Invalid input"), and for a union it reports every branch. Here each issue gets a key of the
 * fault catalogue, a message with the operator's value, and the position of that value. For an
 * unknown key it is the position of the key, and the message suggests the most similar known one.
 */
import type * as z from "zod";
import { type Fault, type FaultKey, fault, faults } from "../../base/common/faults.ts";
import { type Path, type PlaceOf, pathText, valueAt } from "./place.ts";
import { redactKey, redactPath, redactValue } from "./secrets.ts";
import { suggestValueFix } from "./slips.ts";
import { hasMistypedKey, suggestionText } from "./suggest.ts";

type Issue = z.core.$ZodIssue;

/** What is needed to turn the issues of one value into faults. */
export interface IssueContext {
  /** The value that was checked. */
  readonly raw: unknown;
  readonly schema: z.ZodType;
  /** The path of `raw` in the document. */
  readonly base: Path;
  readonly placeOf: PlaceOf;
}

/**
 * zod can compile a schema to code, but that takes longer than checking a usual configuration
 * without it. So it is allowed only after this many parses.
 */
const COMPILE_AFTER = 1000;
let parseCount = 0;

/**
 * Validates `raw`. Returns the value with defaults filled in, or null and at least one fault.
 * `explain` may give a better fault for an issue than the general one.
 */
export function checkWithSchema<S extends z.ZodType>(
  schema: S,
  raw: unknown,
  base: Path,
  placeOf: PlaceOf,
  explain?: (issue: Issue) => Fault | null,
): { value: z.output<S> | null; faults: Fault[]; issues: readonly Issue[] } {
  const { result, read } = parse(schema, raw);
  if (result.success) return { value: result.data, faults: [], issues: [] };

  const context = { raw: read, schema, base, placeOf };
  const { issues } = result.error;
  const faults = issues.flatMap((issue) => explain?.(issue) ?? faultsOfIssue(issue, context));
  return { value: null, faults, issues };
}

/**
 * Parses the valid part of a value that has issues. It drops unknown keys, and the faulty rows of a
 * mapping such as `endpoints` or `steer`. Null if something else is wrong. Use the result only to
 * look for further faults.
 */
export function salvageValidPart<S extends z.ZodType>(
  schema: S,
  raw: unknown,
  issues: readonly Issue[],
): z.output<S> | null {
  if (typeof raw !== "object" || raw === null || Array.isArray(raw)) return null;
  const rest: Record<string, unknown> = { ...raw };

  for (const issue of issues) {
    // Two kinds of issue can be cut out: unknown keys at the top, and anything inside a row, whose
    // path begins like `endpoints`, `fra1`.
    const [key, row] = issue.path;
    if (key === undefined && issue.code === "unrecognized_keys") {
      for (const unknownKey of issue.keys) delete rest[unknownKey];
      continue;
    }

    if (typeof key !== "string" || typeof row !== "string") return null;
    const rows = rest[key];
    // A policy is not valid without its row `default`, so that is never dropped.
    if (typeof rows !== "object" || rows === null || row === "default") return null;
    const copy: Record<string, unknown> = { ...rows };
    delete copy[row];
    rest[key] = copy;
  }

  const { result } = parse(schema, rest);
  return result.success ? result.data : null;
}

/**
 * Parses a value in which a single text or number may replace a list of one, as in `types: A`. That
 * is done here and not in the schemas, so that it holds for every list. `read` is the value with
 * such lists expanded.
 */
function parse<S extends z.ZodType>(
  schema: S,
  raw: unknown,
): { readonly result: z.ZodSafeParseResult<z.output<S>>; readonly read: unknown } {
  parseCount += 1;
  const options = { jitless: parseCount < COMPILE_AFTER };
  const result = schema.safeParse(raw, options);

  // The first parse shows where a list was expected. Single values there are wrapped, and the copy
  // is parsed again.
  const listPaths = result.success
    ? []
    : result.error.issues.flatMap((issue) => findExpectedLists(issue, []));
  const paths = listPaths.filter((path) =>
    ["string", "number"].includes(typeof valueAt(raw, path)),
  );
  if (paths.length === 0) return { result, read: raw };

  const read = structuredClone(raw);
  for (const path of paths) {
    const parent = valueAt(read, path.slice(0, -1)) as Record<string | number, unknown>;
    const key = path.at(-1)!;
    parent[key] = [parent[key]];
  }
  return { result: schema.safeParse(read, options), read };
}

/**
 * Returns the paths at which an issue expected a list. For a union, only paths inside its value
 * count.
 */
function findExpectedLists(issue: Issue, base: Path): Path[] {
  const path = [...base, ...(issue.path as Path)];
  if (issue.code === "invalid_type") {
    return issue.expected === "array" && issue.path.length > 0 ? [path] : [];
  }
  if (issue.code !== "invalid_union") return [];
  return issue.errors.flat().flatMap((branchIssue) => findExpectedLists(branchIssue, path));
}

/** Converts one issue to faults. There are several if a mapping has several unknown keys. */
export function faultsOfIssue(issue: Issue, context: IssueContext): Fault[] {
  const path = issue.path.map((step) => (typeof step === "symbol" ? String(step) : step));
  const fullPath = [...context.base, ...path];
  // Values and keys that may be secrets are redacted before they go into a message.
  const value = redactValue(fullPath, valueAt(context.raw, path));
  const oneFault = (key: FaultKey, detail: string) => [
    fault(key, context.placeOf(fullPath), detail),
  ];
  const name = pathText(redactPath(fullPath));

  if (value === undefined && isMistyped(path, context)) return [];
  switch (issue.code) {
    case "unrecognized_keys": {
      const known = listSchemaKeysAt(context.schema, path);
      return issue.keys.map((key) => {
        const place = context.placeOf([...fullPath, key], "key");
        const detail = `${pathText([...fullPath, redactKey(fullPath, key)])} is unknown${suggestionText(key, known)}`;
        return fault("CONFIG_KEY_UNKNOWN", place, detail);
      });
    }
    case "invalid_type":
      if (value === undefined) return oneFault("CONFIG_KEY_MISSING", `${name} is missing`);
      return oneFault(
        "CONFIG_TYPE",
        `${name} is ${describeConfigValue(value)}, but must be ${describeType(issue.expected)}${buildTypeHint(value, issue.expected, findSchemaAt(context.schema, path))}`,
      );
    case "too_small":
    case "too_big":
      return oneFault(
        "CONFIG_RANGE",
        `${name} is ${describeSize(value)}, but ${describeBound(issue)}`,
      );
    case "invalid_value": {
      const words = issue.values.map(String);
      const suggestion = typeof value === "string" ? suggestionText(value, words) : "";
      if (value === undefined) return oneFault("CONFIG_KEY_MISSING", `${name} is missing`);
      const detail = `${name} is ${describeConfigValue(value)}, but must be ${joinWithOr(words)}${suggestion}`;
      return oneFault(typeof value === "string" ? "CONFIG_VALUE" : "CONFIG_TYPE", detail);
    }
    case "invalid_key": {
      const place = context.placeOf(fullPath, "key");
      const key = redactKey(fullPath, String(path.at(-1)));
      const detail = `${JSON.stringify(key)} is not an id: use letters, digits, dot, hyphen and underscore`;
      return [fault("CONFIG_VALUE", place, detail)];
    }
    case "invalid_union":
      return unionFaults(issue, value, fullPath, context);
    case "custom":
      return oneFault(
        readFaultKey(issue.params),
        `${name} is ${describeConfigValue(value)}: ${issue.message}`,
      );
    case "invalid_format":
      // The message comes from `pattern` in fields.ts, and explains what to write.
      return oneFault("CONFIG_VALUE", `${name} is ${describeConfigValue(value)}: ${issue.message}`);
    default:
      return oneFault("CONFIG_VALUE", `${name} is ${describeConfigValue(value)}`);
  }
}

/**
 * Returns a hint for a value of the wrong type. If the value would be refused even in quotes, the
 * hint gives that reason instead of suggesting quotes.
 */
function buildTypeHint(value: unknown, expected: string, schema: z.ZodType | null): string {
  const isScalar = typeof value === "number" || typeof value === "boolean";
  const asText = expected === "string" && isScalar ? schema?.safeParse(`${value}`) : undefined;
  const refusal = asText?.error?.issues.find(({ code }) => code === "custom");
  return refusal === undefined ? suggestValueFix(value, expected) : `: ${refusal.message}`;
}

/**
 * Whether a missing key is present in a misspelt form. That is reported as an unknown key instead.
 */
function isMistyped(path: Path, { raw, schema }: IssueContext): boolean {
  const parentPath = path.slice(0, -1);
  const known = path.length === 0 ? [] : listSchemaKeysAt(schema, parentPath);
  return hasMistypedKey(valueAt(raw, parentPath), [String(path.at(-1))], known);
}

/**
 * Reports the issues of the branch that was probably meant: the first that accepts the type of the
 * value. If no branch does, one fault names all accepted types.
 */
function unionFaults(
  issue: Extract<Issue, { code: "invalid_union" }>,
  value: unknown,
  fullPath: Path,
  context: IssueContext,
): Fault[] {
  const place = context.placeOf(fullPath);
  if (value === undefined) {
    return [fault("CONFIG_KEY_MISSING", place, `${pathText(fullPath)} is missing`)];
  }

  const hasWrongType = (branch: Issue[]) =>
    branch.some((i) => i.path.length === 0 && i.code === "invalid_type");
  const intendedBranch = issue.errors.find((branch) => !hasWrongType(branch));
  if (intendedBranch === undefined) {
    const expected = issue.errors.flatMap((branch) =>
      branch.flatMap((i) => (i.code === "invalid_type" ? [describeType(i.expected)] : [])),
    );
    const detail = `${pathText(fullPath)} is ${describeConfigValue(value)}, but must be ${joinWithOr(expected)}`;
    return [fault("CONFIG_TYPE", place, detail)];
  }

  // The paths of a branch's issues are relative to the union's value, so the context moves there.
  const schema = findSchemaAt(context.schema, issue.path as Path) ?? context.schema;
  const inner = { ...context, raw: value, base: fullPath, schema };
  return intendedBranch.flatMap((i) => faultsOfIssue(i, inner));
}

/**
 * Describes what a value must be, without its name. For callers that have no position in a file.
 */
export function requirementText(issue: Issue, value: unknown): string {
  if (value === undefined && issue.code !== "custom") return "is missing";
  switch (issue.code) {
    case "invalid_type":
      return `must be ${describeType(issue.expected)}`;
    case "too_small":
    case "too_big":
      return describeBound(issue);
    case "invalid_value": {
      const words = issue.values.map(String);
      return `must be ${joinWithOr(words)}${suggestionText(String(value), words)}`;
    }
    case "invalid_union": {
      const branches = issue.errors.flatMap((branch) => branch.slice(0, 1));
      return [...new Set(branches.map((branchIssue) => requirementText(branchIssue, value)))].join(
        ", or ",
      );
    }
    default:
      return issue.message;
  }
}

function readFaultKey(params: Record<string, unknown> | undefined): FaultKey {
  const key = params?.["fault"];
  return typeof key === "string" && Object.hasOwn(faults, key) ? (key as FaultKey) : "CONFIG_VALUE";
}

/** Describes a value for a message: a text in quotes, a collection by its kind. */
export function describeConfigValue(value: unknown): string {
  if (value === null) return "empty";
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object") return "a mapping";
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length > 80 ? `${text.slice(0, 77)}…` : text;
}

function describeSize(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === "string" && value.length > 0) return `${value.length} characters`;
  return describeConfigValue(value);
}

function describeBound(issue: Extract<Issue, { code: "too_small" | "too_big" }>): string {
  const bound = issue.code === "too_small" ? `${issue.minimum}` : `${issue.maximum}`;
  const word = issue.code === "too_small" ? "least" : "most";
  if (issue.origin === "string") return `must have at ${word} ${bound} characters`;
  if (issue.origin === "array") return `must have at ${word} ${bound} entries`;
  return `must be at ${word} ${bound}`;
}

const TYPE_WORDS: Readonly<Record<string, string>> = {
  int: "a whole number",
  number: "a number",
  string: "a text",
  boolean: "true or false",
  array: "a list",
  object: "a mapping",
  record: "a mapping",
};

function describeType(type: string): string {
  return TYPE_WORDS[type] ?? type;
}

function joinWithOr(words: readonly string[]): string {
  const unique = [...new Set(words)];
  const last = unique.pop() ?? "";
  return unique.length === 0 ? last : `${unique.join(", ")} or ${last}`;
}

/** The part of zod's definitions that is walked here. */
interface Definition {
  readonly type: string;
  /** The fields of an object. */
  readonly shape?: Readonly<Record<string, z.ZodType>>;
  /** The schema inside a wrapper such as `optional`. */
  readonly innerType?: z.ZodType;
  /** The schema of the values of a record. */
  readonly valueType?: z.ZodType;
  /** The schema of the items of an array. */
  readonly element?: z.ZodType;
  /** The branches of a union. */
  readonly options?: readonly z.ZodType[];
}

function definitionOf(schema: z.ZodType): Definition {
  return schema.def as unknown as Definition;
}

/** Lists the keys that the schema of a mapping allows. */
export function listSchemaKeys(schema: z.ZodType): string[] {
  return listSchemaKeysAt(schema, []);
}

/** Keys that the mapping at `path` may have. */
export function listSchemaKeysAt(schema: z.ZodType, path: Path): string[] {
  const subschema = findSchemaAt(schema, path);
  if (subschema === null) return [];
  const definition = definitionOf(subschema);
  if (definition.shape !== undefined) return Object.keys(definition.shape);
  return (definition.options ?? []).flatMap((option) => listSchemaKeysAt(option, []));
}

/** Finds the schema at `path`, without wrappers such as `default` and `optional`. */
function findSchemaAt(schema: z.ZodType, path: Path): z.ZodType | null {
  const definition = definitionOf(schema);
  if (definition.innerType !== undefined) return findSchemaAt(definition.innerType, path);
  const [step, ...rest] = path;
  if (step === undefined) return schema;
  const inner = definition.shape?.[String(step)] ?? definition.valueType ?? definition.element;
  if (inner !== undefined) return findSchemaAt(inner, rest);
  // In a union, the first branch that has the path decides.
  for (const option of definition.options ?? []) {
    const subschema = findSchemaAt(option, path);
    if (subschema !== null) return subschema;
  }
  return null;
}
