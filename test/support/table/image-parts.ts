// SPDX-License-Identifier: Apache-2.0
/** A saved table as a server writes it, made in one go: the server copies the memories piece by piece. */
import type { Digest } from "../../../src/serving/table/digest.ts";
import { buildImageHeader, outlineImage, planOctets } from "../../../src/serving/table/image.ts";
import { liveRows } from "../../../src/serving/table/live-memory.ts";
import type { TableImage } from "../../../src/serving/table/table-image.ts";

/** What is to be saved. */
export interface ImageInput {
  readonly image: TableImage;
  /** Plan memory. */
  readonly plans: Int32Array;
  /** UNIX time in seconds. */
  readonly savedAtSecs: number;
  readonly digest: Digest;
}

/**
 * The parts of the file, in order: header, table, plans. The last two are views of the memories, for
 * one who changes nothing until they are written. Empty before the first change.
 */
export function imageParts(input: ImageInput): Uint8Array[] {
  const { image, plans, digest } = input;
  const outline = outlineImage(image, liveRows(image, plans));
  if (outline === null) return [];
  const table = image.views.u8.subarray(0, outline.used);
  const rows = new Uint8Array(plans.buffer, plans.byteOffset, planOctets(outline));
  const digests = [digest(table), digest(rows)] as const;
  return [buildImageHeader(outline, input.savedAtSecs, ...digests, digest), table, rows];
}
