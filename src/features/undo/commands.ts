// SPDX-License-Identifier: Apache-2.0
/** `azimuth changes` and `azimuth undo`. Their handlers are in run.ts. */
import { must, nameCheck } from "../../runtime/terminal/checks.ts";
import { type Commands, lazy } from "../../runtime/terminal/command.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";

const handlers = () => import("./run.ts");

export const commands: Commands = {
  heading: "Zones",
  verbs: [
    {
      name: "changes",
      summary: "list the last changes, and how to take each back",
      doc: "Lists the changes by API, UPDATE or command, the revisions of a cluster, and the drains and forced states in effect, the latest first.",
      arguments: [],
      options: [
        { flags: "--zone <apex>", doc: "Only the changes of this zone.", check: nameCheck },
        {
          flags: "--limit <count>",
          doc: "Maximum number of changes. Default: 50.",
          check: must((text) => /^([1-9]\d{0,2}|1000)$/.test(text), "It must be from 1 to 1000."),
        },
        ...ofServer,
      ],
      negative: null,
      examples: [{ line: "azimuth changes --zone example.org", doc: "the changes of one zone" }],
      run: lazy(async () => (await handlers()).runChanges),
    },
    {
      name: "undo",
      summary: "take back the last change",
      doc: "Shows what the change has replaced, asks, and restores it on all servers. Each further call goes one change back. For a revision, drain or forced state, it names the command that takes it back.",
      arguments: [
        {
          name: "change",
          required: false,
          doc: "Id from `azimuth changes`. Default: the last change.",
          check: must(
            (text) => /^(\d+(\.\d+)?|(revision|forced):.+)$/.test(text),
            "It is not the id of a change.",
          ),
        },
      ],
      options: [
        { flags: "-y, --yes", doc: "Do not ask for confirmation." },
        { flags: "--dry-run", doc: "Only show what the undo would do." },
        { flags: "--force", doc: "Overwrite later changes to the same data." },
        ...ofServer,
      ],
      negative: "there is no such change, or its undo was refused",
      examples: [
        { line: "azimuth undo", doc: "the last change" },
        { line: "azimuth undo 42 --yes", doc: "only change 42, without confirmation" },
      ],
      run: lazy(async () => (await handlers()).runUndo),
    },
  ],
};
