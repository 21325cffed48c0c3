// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of a named.conf into statements: words and blocks up to a semicolon. Comments of
 * all three kinds are skipped, and included files are inserted. `convert.ts` interprets the
 * statements.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { append } from "../../../base/common/append.ts";
import {
  folderOf,
  ImportError,
  includedFiles,
  type Place,
  type ReadText,
  readIncluded,
} from "../draft.ts";

export type Part = string | readonly Statement[];

export interface Statement {
  readonly at: Place;
  readonly parts: readonly Part[];
}

/** The statements in the blocks of a statement. */
export const blockOf = ({ parts }: Statement): readonly Statement[] =>
  parts.flatMap((part) => (typeof part === "string" ? [] : part));

export const wordOf = (part: Part | undefined): string => (typeof part === "string" ? part : "");

/** What follows the first word, as named.conf has it. */
export function listText({ parts }: Statement): string {
  const textOf = (some: readonly Part[]): string =>
    some
      .map((part) =>
        typeof part === "string"
          ? part
          : `{ ${part.map((one) => `${textOf(one.parts)}; `).join("")}}`,
      )
      .join(" ");
  return textOf(parts.slice(1));
}

/** The word that a statement begins with: BIND takes all words in any case. */
export const keyword = ({ parts }: Statement): string => wordOf(parts[0]).toLowerCase();

/** The last statement of one of these names, looked for from the inner scope to the outer. */
export function find(
  scopes: readonly (readonly Statement[])[],
  ...names: string[]
): Statement | null {
  for (const scope of scopes) {
    const found = scope.findLast((one) => names.includes(keyword(one)));
    if (found !== undefined) return found;
  }
  return null;
}

/** An element of an access list. Its `!` is a word of its own, or the beginning of one. */
export function splitNegation({ parts }: Statement): {
  isNegated: boolean;
  parts: readonly Part[];
} {
  const [first, rest] = [wordOf(parts[0]), parts.slice(1)];
  if (!first.startsWith("!")) return { isNegated: false, parts };
  return { isNegated: true, parts: first === "!" ? rest : [first.slice(1), ...rest] };
}

/** The word that stands after `name`. */
export function after(parts: readonly Part[], name: string): string | null {
  const at = parts.findIndex((part) => wordOf(part).toLowerCase() === name);
  const found = at < 0 ? undefined : parts[at + 1];
  return typeof found === "string" ? found : null;
}

interface Token {
  readonly text: string;
  readonly line: number;
  /** Punctuation is not; `"{"` in quotes is a word. */
  readonly word: boolean;
}

const TOKENS =
  /(\s+|#[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?\*\/)|"((?:\\[\s\S]|[^"\\])*)"|([{};])|((?:[^\s{};"#/]|\/(?![/*]))+)/y;

function tokensOf(text: string, file: string): readonly Token[] {
  const tokens: Token[] = [];
  const pattern = new RegExp(TOKENS);
  let line = 1;
  for (let at = 0; at < text.length; at = pattern.lastIndex) {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null) throw new ImportError({ file, line }, "a quote or comment is not closed");
    const [whole, , quoted, mark, word] = match;
    if (mark !== undefined) tokens.push({ text: mark, line, word: false });
    else if (quoted !== undefined || word !== undefined) {
      const text = quoted === undefined ? word! : quoted.replace(/\\(.)/g, "$1");
      tokens.push({ text, line, word: true });
    }
    line += whole.split("\n").length - 1;
  }
  return tokens;
}

/** All statements of a file and of what it includes. Throws an ImportError. */
export function bindStatements(file: string, read: ReadText): readonly Statement[] {
  const folder = folderOf(file);
  return statementsOf(file, read, 0, { file, line: 0 }, { folder, directory: null });
}

/** Where relative names are looked for. */
interface Bases {
  /** That of the first file: BIND is taken to have been started there. */
  readonly folder: string;
  /** The option `directory`, from the line on which it stands: BIND goes there at once. */
  directory: string | null;
}

function includedBy(pattern: string, { folder, directory }: Bases): readonly string[] {
  const files = includedFiles(pattern, directory ?? folder);
  return directory === null || files.some((one) => existsSync(one))
    ? files
    : includedFiles(pattern, folder);
}

/** Of blocks in blocks, which are read by recursion. */
const LEVELS_MAX = 64;

function statementsOf(
  file: string,
  read: ReadText,
  depth: number,
  from: Place,
  bases: Bases,
): readonly Statement[] {
  const tokens = tokensOf(readIncluded(file, read, depth, from), file);
  let next = 0;
  const include = (statement: Statement): readonly Statement[] => {
    const value = wordOf(statement.parts[1]);
    if (keyword(statement) === "directory") bases.directory = resolve(bases.folder, value);
    if (keyword(statement) !== "include" || value === "") return [statement];
    return includedBy(value, bases).flatMap((one) =>
      statementsOf(one, read, depth + 1, statement.at, bases),
    );
  };
  const block = (opened: Place | null, level: number): readonly Statement[] => {
    if (level > LEVELS_MAX) throw new ImportError(opened!, `more than ${LEVELS_MAX} nested blocks`);
    const out: Statement[] = [];
    let parts: Part[] = [];
    let line = 0;
    for (; next < tokens.length; next += 1) {
      const token = tokens[next]!;
      if (parts.length === 0) line = token.line;
      const at = { file, line };
      if (token.word) parts.push(token.text);
      else if (token.text === "{") {
        next += 1;
        parts.push(block({ file, line: token.line }, level + 1));
      } else if (token.text === ";") {
        if (parts.length > 0) append(out, include({ at, parts }));
        parts = [];
      } else if (opened === null) throw new ImportError(at, "} without {");
      else if (parts.length > 0) throw new ImportError(at, "; is missing before }");
      else return out;
    }
    if (opened !== null) throw new ImportError(opened, "{ without }");
    if (parts.length > 0) throw new ImportError({ file, line }, "; is missing at the end");
    return out;
  };
  return block(null, 0);
}
