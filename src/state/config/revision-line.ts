// SPDX-License-Identifier: Apache-2.0
/**
 * The comment line in which a configuration records the revision that its files are based on.
 * `export` and `apply` write it, and `apply` checks it. It is not part of a revision.
 */
import { octetsDigest } from "./text-digest.ts";

const LINE = /^\ufeff?# azimuth revision (\d{1,9})(?: \(([\da-f]{12})\))?:.*\r?\n?/m;

export interface RecordedRevision {
  readonly number: number;
  /**
   * The `shortDigest` of the revision's configuration, by which a server tells an old file of its
   * own from an edited one. A checkout has none, because the text may have secrets.
   */
  readonly digest?: string | undefined;
}

export const shortDigest = (text: string): string => octetsDigest(Buffer.from(text)).slice(0, 12);

export function readRevisionLine(text: string): RecordedRevision | null {
  const match = LINE.exec(text);
  return match && { number: Number(match[1]), digest: match[2] };
}

export const withoutRevisionLine = (text: string): string =>
  text.replaceAll(new RegExp(LINE, "gm"), "");

/** An existing line keeps its place. A new one comes first. */
export function withRevisionLine(text: string, { number, digest }: RecordedRevision): string {
  const name = digest === undefined ? number : `${number} (${digest})`;
  const line = `# azimuth revision ${name}: keep this line. These files are based on that revision.\n`;
  return LINE.test(text) ? text.replace(LINE, line) : line + text.replace(/^\ufeff/, "");
}
