// SPDX-License-Identifier: Apache-2.0
/**
 * Shows the difference between two revisions of the configuration. Users who may read the files see
 * the changed lines; others see only the file names.
 */

import { useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { ChangesDocument } from "../../../state/revision/documents.ts";
import { useMay } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Search } from "../parts/form.tsx";
import { Empty } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Pager, useCursor } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { countText, numberText } from "../parts/words.ts";
import { NeedsAdmin } from "./common.tsx";

type ChangedFile = ChangesDocument["files"][number];

const FILES_PER_PAGE = 20;

/** Without `from`, it compares `to` with the revision that `to` replaced. */
export function Diff({ from, to }: { from?: number | undefined; to: number }) {
  const mayReadLines = useMay()("getRevisionDiff");
  const [find, setFind] = useState("");
  const { cursor, pager } = useCursor(`${from} ${to} ${find}`);
  const call = apiCall(mayReadLines ? "getRevisionDiff" : "getRevisionChanges", {
    params: { revision: to },
    query: { from, find, cursor, limit: FILES_PER_PAGE },
  });
  const changes = useDocument(call, Number.POSITIVE_INFINITY);

  return (
    <Await of={changes}>
      {({ files, count, next, from: baseRevision }) => (
        <div class="stack">
          <div class="row">
            <p class="soft">
              {countText(count, "file differs", "files differ")}
              {baseRevision === 0 ? " from an empty cluster" : ` from revision ${baseRevision}`}.
            </p>
            {(find !== "" || next !== "" || cursor !== "" || changes.isOutdated) && (
              <div class="actions">
                <Search label="Find a file" value={find} onSearch={setFind} />
              </div>
            )}
          </div>
          {count === 0 && find !== "" && <Empty>No file matches.</Empty>}
          {files.map((file) => (
            <File key={file.path} file={file} />
          ))}
          <Pager {...pager(next)} />
          {!mayReadLines && count > 0 && (
            <NeedsAdmin what="Files may hold secrets, so their lines" />
          )}
        </div>
      )}
    </Await>
  );
}

const CLASS_BY_SIGN: Readonly<Record<string, string>> = {
  "+": "cl-added",
  "-": "cl-removed",
  "@": "cl-gap",
};

function File({ file }: { file: ChangedFile }) {
  const { path, change, added = 0, removed = 0, lines = [] } = file;
  const remark = explainMissingLines(file);
  return (
    <div class="cl-file">
      <div class="row cl-file-head">
        <strong class="mono">{path}</strong>
        <Badge>{change}</Badge>
        <span class="actions mono">
          {added > 0 && <span class="good">+{numberText(added)}</span>}
          {removed > 0 && <span class="bad">−{numberText(removed)}</span>}
        </span>
      </div>
      {lines.length > 0 && (
        <table class="cl-lines mono" aria-label={`Lines of ${path}`}>
          <tbody>
            {lines.map(({ sign, text, before, after }, i) => (
              <tr key={i} class={CLASS_BY_SIGN[sign]}>
                <td>{before || ""}</td>
                <td>{after || ""}</td>
                <td>{sign === "@" ? "⋯" : sign}</td>
                <td>{text}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {remark !== "" && <p class="cl-remark">{remark}</p>}
    </div>
  );
}

/** Explains why the lines of a file are missing or incomplete. Returns "" if they are all shown. */
function explainMissingLines({
  shown,
  lines = [],
  sizeBefore = 0,
  sizeAfter = 0,
  change,
}: ChangedFile): string {
  const sizes = `${numberText(sizeBefore)} bytes before, ${numberText(sizeAfter)} after`;
  if (shown === "binary") return `A binary file: ${sizes}.`;
  if (shown === "large") return `Too large to compare: ${sizes}.`;
  if (shown === "part") return `Only the first ${numberText(lines.length)} lines are shown.`;
  if (shown !== "all" || lines.length > 0) return "";
  return change === "changed"
    ? `The files differ, but their lines look the same: ${sizes}.`
    : "The file is empty.";
}
