// SPDX-License-Identifier: Apache-2.0
/** Rows of one scope as a few compressed texts. As objects, a million would stall each thread that passes them on. */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import type { Put } from "./transaction.ts";

export type PackedPuts = readonly string[];

type Page = [key: string, value: Put["value"]][];

/** Octets before compression. */
const PAGE_SIZE = 256 * 1024;

export function createPacker() {
  const pages: string[] = [];
  let page: Page = [];
  let size = 0;
  const finish = (): PackedPuts => {
    if (page.length > 0) pages.push(deflateRawSync(encode(page), { level: 1 }).toString("base64"));
    [page, size] = [[], 0];
    return pages;
  };
  return {
    add({ key, value }: Put): void {
      page.push([key, value]);
      size += key.length + (value?.length ?? 0);
      if (size >= PAGE_SIZE) finish();
    },
    finish,
  };
}

export function* unpackPuts(scope: string, pages: PackedPuts): Generator<Put> {
  for (const page of pages) {
    const octets = new Uint8Array(inflateRawSync(Buffer.from(page, "base64")));
    for (const [key, value] of decode(octets) as Page) yield { kind: "put", scope, key, value };
  }
}
