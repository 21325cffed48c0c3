// SPDX-License-Identifier: Apache-2.0
/**
 * Packs many writes of one scope into a few compressed strings, to send them to another thread. As
 * objects, a million would stall each thread that passes them on.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import type { Put } from "./transaction.ts";

export type PackedPuts = readonly string[];

type Field = string | Uint8Array | null;
type PackedPut = [key: string, value: Put["value"]];

/** The bytes of a page before compression. */
const PAGE_SIZE = 256 * 1024;

/**
 * Returns a packer for rows of any fields. `finish` packs the pending rows and returns all pages;
 * more rows may follow.
 */
export function createPacker<Row extends readonly (Field | undefined)[] = PackedPut>() {
  const pages: string[] = [];
  let page: Row[] = [];
  let size = 0;
  const finish = (): readonly string[] => {
    if (page.length > 0) pages.push(deflateRawSync(encode(page), { level: 1 }).toString("base64"));
    [page, size] = [[], 0];
    return pages;
  };
  return {
    add(...row: Row): void {
      page.push(row);
      for (const field of row) size += field?.length ?? 0;
      if (size >= PAGE_SIZE) finish();
    },
    finish,
    rows: (): Generator<Row> => unpack(finish()),
  };
}

function* unpack<Row>(pages: readonly string[]): Generator<Row> {
  for (const page of pages)
    yield* decode(new Uint8Array(inflateRawSync(Buffer.from(page, "base64")))) as Row[];
}

export function* unpackPuts(scope: string, pages: PackedPuts): Generator<Put> {
  for (const [key, value] of unpack<PackedPut>(pages)) yield { kind: "put", scope, key, value };
}
