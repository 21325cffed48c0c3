// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of a named.conf into statements: words and blocks up to a semicolon. Comments of
 * all three kinds are skipped, and included files are inserted. `convert.ts` interprets the
 * statements.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { append } from "../../../base/common/append.ts";
import { ImportError, type Place, type ReadText } from "../draft.ts";
import { folderOf, listIncludedFiles, readIncluded } from "../includes.ts";

/** A word, or a block in braces. */
export type Part = string | readonly Statement[];

/** For example, `zone "a" { type primary; };` has the parts "zone", "a" and a block. */
export interface Statement {
  readonly at: Place;
  readonly parts: readonly Part[];
}

/** The statements in the blocks of a statement. */
export const blockOf = ({ parts }: Statement): readonly Statement[] =>
  parts.flatMap((part) => (typeof part === "string" ? [] : part));

/** Returns the part if it is a word, and "" if it is a block or missing. */
export const wordOf = (part: Part | undefined): string => (typeof part === "string" ? part : "");

/** Prints everything after the first word of a statement, in the syntax of named.conf. */
export function printArguments({ parts }: Statement): string {
  const printParts = (someParts: readonly Part[]): string =>
    someParts
      .map((part) =>
        typeof part === "string"
          ? part
          : `{ ${part.map((statement) => `${printParts(statement.parts)}; `).join("")}}`,
      )
      .join(" ");
  return printParts(parts.slice(1));
}

/** The first word of a statement, in lower case, because BIND ignores case. */
export const keyword = ({ parts }: Statement): string => wordOf(parts[0]).toLowerCase();

/**
 * Finds the last statement with one of these keywords in the innermost scope that has any. `scopes`
 * begin with the innermost.
 */
export function findStatement(
  scopes: readonly (readonly Statement[])[],
  ...names: string[]
): Statement | null {
  for (const scope of scopes) {
    const match = scope.findLast((statement) => names.includes(keyword(statement)));
    if (match !== undefined) return match;
  }
  return null;
}

/**
 * Separates the `!` from an element of an access list. It may be a word of its own, or the start of
 * the first word.
 */
export function splitNegation({ parts }: Statement): {
  isNegated: boolean;
  parts: readonly Part[];
} {
  const [first, rest] = [wordOf(parts[0]), parts.slice(1)];
  if (!first.startsWith("!")) return { isNegated: false, parts };
  return { isNegated: true, parts: first === "!" ? rest : [first.slice(1), ...rest] };
}

/** Returns the word that follows the word `name`, or null. */
export function findWordAfter(parts: readonly Part[], name: string): string | null {
  const index = parts.findIndex((part) => wordOf(part).toLowerCase() === name);
  const next = index < 0 ? undefined : parts[index + 1];
  return typeof next === "string" ? next : null;
}

interface Token {
  readonly text: string;
  readonly line: number;
  /** False for punctuation. A quoted `"{"` is a word. */
  readonly word: boolean;
}

/** The groups are: white space or a comment, a quoted string, punctuation, a bare word. */
const TOKENS =
  /(\s+|#[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?\*\/)|"((?:\\[\s\S]|[^"\\])*)"|([{};])|((?:[^\s{};"#/]|\/(?![/*]))+)/y;

function tokenize(text: string, file: string): readonly Token[] {
  const tokens: Token[] = [];
  const pattern = new RegExp(TOKENS);
  let line = 1;

  for (let offset = 0; offset < text.length; offset = pattern.lastIndex) {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match === null) throw new ImportError({ file, line }, "a quote or comment is not closed");

    const [whole, , quoted, punctuation, word] = match;
    if (punctuation !== undefined) tokens.push({ text: punctuation, line, word: false });
    else if (quoted !== undefined || word !== undefined) {
      const text = quoted === undefined ? word! : quoted.replace(/\\(.)/g, "$1");
      tokens.push({ text, line, word: true });
    }
    line += whole.split("\n").length - 1;
  }
  return tokens;
}

/** All statements of a file and of what it includes. Throws an ImportError. */
export function parseBindFile(file: string, read: ReadText): readonly Statement[] {
  const folder = folderOf(file);
  return parseFile(file, read, 0, { file, line: 0 }, { folder, directory: null });
}

/** The folders in which relative file names are resolved. */
interface Bases {
  /** The folder of the first file. BIND is assumed to have been started there. */
  readonly folder: string;
  /**
   * The option `directory`. It applies from its own line on, because BIND changes to that folder at
   * once.
   */
  directory: string | null;
}

/**
 * Finds the files of an `include` in `directory`, or in the first file's folder if `directory` is
 * not set or has none of them.
 */
function resolveInclude(pattern: string, { folder, directory }: Bases): readonly string[] {
  const files = listIncludedFiles(pattern, directory ?? folder);
  return directory === null || files.some((file) => existsSync(file))
    ? files
    : listIncludedFiles(pattern, folder);
}

/** The limit on nested blocks, which are parsed by recursion. */
const LEVELS_MAX = 64;

/**
 * Parses one file. `depth` counts the includes that led to it, and `includedAt` is the last of
 * them. All files share `bases`.
 */
function parseFile(
  file: string,
  read: ReadText,
  depth: number,
  includedAt: Place,
  bases: Bases,
): readonly Statement[] {
  const tokens = tokenize(readIncluded(file, read, depth, includedAt), file);
  // The index of the current token, shared by all levels of `parseBlock`.
  let next = 0;

  // Replaces an `include` by the statements of its files, and keeps any other statement. It also
  // records a `directory` in `bases`.
  const expandInclude = (statement: Statement): readonly Statement[] => {
    const value = wordOf(statement.parts[1]);
    if (keyword(statement) === "directory") bases.directory = resolve(bases.folder, value);
    if (keyword(statement) !== "include" || value === "") return [statement];
    return resolveInclude(value, bases).flatMap((includedFile) =>
      parseFile(includedFile, read, depth + 1, statement.at, bases),
    );
  };

  // Parses statements up to the closing brace, and leaves `next` on that brace. `openedAt` is the
  // place of the opening one; with null, it parses up to the end of the file.
  const parseBlock = (openedAt: Place | null, level: number): readonly Statement[] => {
    if (level > LEVELS_MAX)
      throw new ImportError(openedAt!, `more than ${LEVELS_MAX} nested blocks`);

    const statements: Statement[] = [];
    let parts: Part[] = [];
    let line = 0;
    for (; next < tokens.length; next += 1) {
      const token = tokens[next]!;
      if (parts.length === 0) line = token.line;
      const at = { file, line };
      // A word or a block extends the current statement, and `;` ends it. The last three cases are
      // for `}`.
      if (token.word) parts.push(token.text);
      else if (token.text === "{") {
        next += 1;
        parts.push(parseBlock({ file, line: token.line }, level + 1));
      } else if (token.text === ";") {
        if (parts.length > 0) append(statements, expandInclude({ at, parts }));
        parts = [];
      } else if (openedAt === null) throw new ImportError(at, "} without {");
      else if (parts.length > 0) throw new ImportError(at, "; is missing before }");
      else return statements;
    }

    if (openedAt !== null) throw new ImportError(openedAt, "{ without }");
    if (parts.length > 0) throw new ImportError({ file, line }, "; is missing at the end");
    return statements;
  };

  return parseBlock(null, 0);
}
