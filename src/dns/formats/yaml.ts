// SPDX-License-Identifier: Apache-2.0
/** Parses YAML in steps. Every scalar stays text, since `010` and `no` are names, and `1e5` is a digest. */
import { Composer, type Document, isMap, Lexer, Parser } from "yaml";
import { reasonOf } from "../../base/common/reason.ts";
import { Unreadable } from "./records.ts";

/** Uses of one anchor. Nested ones multiply. */
const ALIASES_MAX = 1000;

/** Without the empty ones. */
export function* yamlDocuments(text: string): Generator<void, unknown[]> {
  const parser = new Parser();
  // The library's own search for equal keys takes the square of their number.
  const composer = new Composer({
    schema: "failsafe",
    merge: true,
    uniqueKeys: false,
    logLevel: "silent",
  });
  const values: unknown[] = [];
  const take = (documents: Iterable<Document.Parsed>): void => {
    for (const document of documents) values.push(valueIn(document, text));
  };
  try {
    for (const lexeme of new Lexer().lex(text)) {
      for (const token of parser.next(lexeme)) take(composer.next(token));
      yield;
    }
    for (const token of parser.end()) take(composer.next(token));
    take(composer.end());
  } catch (error) {
    throw new Unreadable(`is YAML that is truncated or damaged: ${reasonOf(error).split("\n")[0]}`);
  }
  return values.filter((value) => value !== "" && value !== null);
}

function valueIn(document: Document.Parsed, text: string): unknown {
  const { errors, warnings, contents } = document;
  // An unknown tag, such as `!include`, is only a warning.
  const [wrong] = [...errors, ...warnings];
  if (wrong !== undefined)
    throw new Error(`line ${text.slice(0, wrong.pos[0]).split("\n").length}: ${wrong.message}`);
  const keys = new Set<string>();
  for (const { key } of isMap(contents) ? contents.items : []) {
    if (keys.has(String(key))) throw new Error(`${JSON.stringify(String(key))} appears twice`);
    keys.add(String(key));
  }
  return document.toJS({ maxAliasCount: ALIASES_MAX });
}
