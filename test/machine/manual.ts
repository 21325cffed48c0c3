// SPDX-License-Identifier: Apache-2.0
/** Takes commands and files from the manual, so that a test fails when a recipe stops working. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const readPage = (page: string): string =>
  readFileSync(join(import.meta.dirname, "../../docs", page), "utf8");

const BLOCK = /^ *```\w*\n(.*?)^ *```/gms;

/** The first block of code that contains `text`. */
export function quoteBlock(page: string, text: string): string {
  const blocks = [...readPage(page).matchAll(BLOCK)].map(([, block]) => block!);
  return (
    blocks.find((block) => block.includes(text)) ?? assert.fail(`${page} has no block with ${text}`)
  );
}

/** The first line of a block, or else code in a sentence, that begins so. Without prompt and comment. */
export function quoteLine(page: string, start: string): string {
  const text = readPage(page);
  const inBlocks = [...text.matchAll(BLOCK)].flatMap(([, block]) => block!.split("\n"));
  const inSentences = [...text.replace(BLOCK, "").matchAll(/`([^`]+)`/g)].map(([, code]) => code!);

  const lines = [...inBlocks, ...inSentences].map((line) =>
    line.replace(/^\w*\$ | +#.*/g, "").trim(),
  );
  return lines.find((line) => line.startsWith(start)) ?? assert.fail(`${page} lacks ${start}`);
}
