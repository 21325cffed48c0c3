// SPDX-License-Identifier: Apache-2.0
/**
 * Parses YAML in steps, so that the thread can do other work in between. Every scalar stays a
 * string, since `010` and `no` can be DNS names, and `1e5` a digest.
 */
import { Composer, type Document, isMap, Lexer, Parser } from "yaml";
import { reasonOf } from "../../base/common/reason.ts";
import { Unreadable } from "./records.ts";

/** The limit on uses of one anchor. Uses of nested anchors multiply. */
const ALIASES_MAX = 1000;

/** Returns the values of all non-empty documents in the text. Throws `Unreadable`. */
export function* parseYamlDocuments(text: string): Generator<void, unknown[]> {
  const parser = new Parser();
  // The library's check for duplicate keys takes quadratic time, so `documentToValue` checks the
  // top level itself.
  const composer = new Composer({
    schema: "failsafe",
    merge: true,
    uniqueKeys: false,
    logLevel: "silent",
  });
  const values: unknown[] = [];
  const collect = (documents: Iterable<Document.Parsed>): void => {
    for (const document of documents) values.push(documentToValue(document, text));
  };

  try {
    for (const lexeme of new Lexer().lex(text)) {
      for (const token of parser.next(lexeme)) collect(composer.next(token));
      yield;
    }
    for (const token of parser.end()) collect(composer.next(token));
    collect(composer.end());
  } catch (error) {
    throw new Unreadable(`is YAML that is truncated or damaged: ${reasonOf(error).split("\n")[0]}`);
  }
  return values.filter((value) => value !== "" && value !== null);
}

function documentToValue(document: Document.Parsed, text: string): unknown {
  const { errors, warnings, contents } = document;
  // Warnings count as errors, because an unknown tag such as `!include` is only a warning.
  const [problem] = [...errors, ...warnings];
  if (problem !== undefined)
    throw new Error(`line ${text.slice(0, problem.pos[0]).split("\n").length}: ${problem.message}`);

  const keys = new Set<string>();
  for (const { key } of isMap(contents) ? contents.items : []) {
    if (keys.has(String(key))) throw new Error(`${JSON.stringify(String(key))} appears twice`);
    keys.add(String(key));
  }

  return document.toJS({ maxAliasCount: ALIASES_MAX });
}
