// SPDX-License-Identifier: Apache-2.0
/** Prints the differences between two sets of files, for `apply`, `rollback` and `diff`. */
import { textOf } from "../../base/common/text.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import type { RevisionFiles } from "../../state/revision/documents.ts";
import { type FileDigest, SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";
import { formatFileDiff } from "./text.ts";

/** For a file with more bytes, a diff shows only the size and the digest. */
const SHOWN_MAX = 16 * 1024 * 1024;

export type Files = RevisionFiles["files"];

/**
 * Prints the diff of each changed file, and returns false if there is none. `contents`: the files that the
 * servers do not have yet.
 *
 * With `isPreview`, long diffs of geofeeds are only counted, or they would hide all others.
 */
export async function showChanges(
  context: ClusterContext,
  before: Files,
  after: Files,
  contents: ReadonlyMap<FileDigest, Uint8Array>,
  isPreview = false,
): Promise<boolean> {
  const [old, next] = [new Map(before), new Map(after)];
  const paths = [...new Set([...old.keys(), ...next.keys()])]
    .filter((path) => old.get(path) !== next.get(path))
    .sort();

  const readText = async (digest: FileDigest | undefined): Promise<string> => {
    if (digest === undefined) return "";
    const octets =
      contents.get(digest) ??
      (await askClusterOrExit(context, { kind: "content", digests: [digest] }))[0]!;
    return octets.length > SHOWN_MAX
      ? `${octets.length} bytes, SHA-256 ${digest}\n`
      : textOf(octets);
  };

  if (context.json || paths.length === 0) return paths.length > 0;
  const colour = isColoured(context.terminal, "out", context.color);
  const { briefDiff, diffTexts } = await import("./line-diff.ts");

  const readBoth = async (path: string): Promise<[string, string]> => {
    const earlier = await readText(old.get(path));
    return [earlier, old.get(path) === next.get(path) ? earlier : await readText(next.get(path))];
  };
  // Both configurations are read even if they are the same, because they show which lines are
  // secret and must be masked.
  const configs = await readBoth(SHARED_CONFIG_NAME);
  const findMask = (await import("./diff-mask.ts")).createDiffMasks(configs);

  for (const path of paths) {
    const texts = path === SHARED_CONFIG_NAME ? configs : await readBoth(path);
    const mask = findMask(path);
    // The sign "@" marks the heading of a hunk, which needs no mask.
    const lines = Array.from((isPreview ? briefDiff : diffTexts)(...texts), (line) =>
      line.sign === "@" ? line : { ...line, text: mask(line.text) },
    );

    if (context.onDiff) context.onDiff(path, lines);
    else context.terminal.out(formatFileDiff(path, lines, colour));
  }
  return true;
}
