// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the commands for clusters, which are servers that share one configuration: `apply`,
 * `rollback`, `rollout`, `revision`, `history`, `diff` and `fleet`. A revision is one numbered
 * version of the shared configuration and its zone files. It is "in force" when all clients get it.
 * A rollout gives it to a growing share of the clients first, while guards (checks of probes,
 * errors and load) watch for harm. The handlers are in run.ts, run-fleet.ts and run-rollout.ts.
 */

import { isStagedId } from "../../base/common/staged-id.ts";
import { must, reasonCheck } from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  type Outcome,
  type Verb,
  withActions,
  withServer,
} from "../../runtime/terminal/command.ts";
import { chooseConfig } from "../../runtime/terminal/config-path.ts";
import { type OptionRow, ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { StagesRequest } from "../../state/revision/documents.ts";
import { checkRolloutStages, STAGE_SECS_MAX, STAGES_WANTED } from "../../state/revision/rollout.ts";
import { parseDuration } from "../../steering/planning/forced-durations.ts";
import { parseSubject } from "../../steering/planning/forced-subjects.ts";
import type { ChangeOptions } from "./propose.ts";
import {
  runApply,
  runDiff,
  runHistory,
  runMarkdownPreview,
  runRevision,
  runRollback,
} from "./run.ts";
import { type ClusterActions, ownActions } from "./run-context.ts";
import { runClusterStatus, runMembership } from "./run-fleet.ts";
import { runRollout, runRolloutMove } from "./run-rollout.ts";

const yes: OptionRow = { flags: "-y, --yes", doc: "Do not ask for confirmation." };
const reason: OptionRow = {
  flags: "--reason <text>",
  check: reasonCheck,
  doc: "Reason, which `history` shows.",
};
const dryRun: OptionRow = { flags: "--dry-run", doc: "Only show what would change." };
const force: OptionRow = {
  flags: "--force",
  doc: "Proceed even if the review finds a harm, or fails.",
};

const numberCheck = must(
  (text) => /^(0|[1-9]\d{0,8})$/.test(text),
  "It must be the number of a revision, or 0.",
);
const base: OptionRow = {
  flags: "--base <revision>",
  check: numberCheck,
  doc: "Refuse the change if another revision is in force. It overrides the revision that the files record.",
};

const revisionCheck = must(
  (text) => /^[1-9]\d{0,8}$/.test(text),
  "It must be the number of a revision.",
);
/**
 * The name of a server has the syntax of an id without a scope such as `pop:`. It must also lack
 * the mark that the resources of a staged revision get in their ids.
 */
const serverNameCheck = must(
  (text) => parseSubject(text)?.scope === null && !isStagedId(text),
  "It is not the name of a server.",
);

interface ClusterOptions extends ChangeOptions {
  readonly staged?: true;
  readonly markdown?: true;
  readonly stages?: string;
  readonly stageTime?: string;
  readonly to?: string;
  readonly after?: string;
}

type ClusterCall = Call<ClusterOptions, ClusterActions>;

const reasonsForRefusal =
  "the configuration has an error, the review finds a harm, the files are outdated, or no majority of the servers can be reached";

/**
 * A verb is one command. Its `negative` says when it exits with 1. `ofServer` are the options that
 * choose the server, and `withServer` finds that server for a handler.
 */
const verbs: readonly Verb<ClusterActions>[] = [
  {
    name: "apply",
    summary: "apply a configuration to all servers of a cluster",
    doc: "Checks the configuration, shows what would change, asks for confirmation, and sends it to all servers with its zone files. The section `node` is left out, because it differs on each machine. The command works on any server of the cluster, and with --server on any machine.",
    arguments: [
      {
        name: "file",
        required: false,
        doc: "New configuration. Default: that of this server.",
      },
    ],
    options: [
      yes,
      reason,
      dryRun,
      {
        flags: "--markdown",
        doc: "As --dry-run, but print Markdown for a pull request: 60,000 bytes at most.",
      },
      base,
      force,
      {
        flags: "--staged",
        doc: "Roll the change out in stages, to some clients first. `azimuth rollout` shows the progress.",
      },
      {
        flags: "--stages <percentages>",
        check: must((text) => checkRolloutStages(parseStages(text)) === "", `${STAGES_WANTED}.`),
        doc: "Stages of --staged, such as 5,30,100. Default: node.cluster.rollout.",
      },
      {
        flags: "--stage-time <duration>",
        check: must(
          (text) => (parseDuration(text) ?? Number.POSITIVE_INFINITY) <= STAGE_SECS_MAX * 1000,
          "It must be a duration such as 90s, 10m or 2h, at most 30 days.",
        ),
        doc: "Time for each stage, such as 10m. Default: node.cluster.rollout.",
      },
      ...ofServer,
    ],
    negative: reasonsForRefusal,
    examples: [
      { line: "azimuth apply new.yaml --reason maintenance", doc: "change all servers" },
      {
        line: "azimuth apply new.yaml --staged --stages 5,30,100 --stage-time 10m",
        doc: "change them for 5 % of the clients first",
      },
      { line: "azimuth apply azimuth.yaml --yes", doc: "the same from a script" },
      { line: "azimuth apply azimuth.yaml --markdown", doc: "a preview for a pull request" },
    ],
    run: runApplyCommand,
  },
  {
    name: "rollback",
    summary: "return to an earlier revision",
    doc: "Makes a new revision with the files of an earlier one. A revision that is being rolled out is withdrawn first.",
    arguments: [
      {
        name: "revision",
        required: true,
        check: numberCheck,
        doc: "Number of the revision. 0: the files that this server had before its first one.",
      },
    ],
    options: [yes, reason, dryRun, base, force, ...ofServer],
    negative: reasonsForRefusal,
    examples: [{ line: "azimuth rollback 11", doc: "return to revision 11" }],
    run: (call: ClusterCall) =>
      withServer(call, (server) => runRollback(server, Number(call.args[0]), call.options)),
  },
  {
    name: "rollout",
    summary: "show the progress of a staged rollout",
    doc: "Prints how many clients get the new revision, when the next stage begins, and what the guards of each server measure. Without a rollout, prints how the last one ended.",
    arguments: [],
    options: ofServer,
    negative: "the last revision was withdrawn",
    examples: [{ line: "azimuth rollout", doc: "the present stage" }],
    run: (call) => withServer(call, runRollout),
  },
  {
    name: "rollout promote",
    summary: "give the revision to more clients now",
    doc: "Begins the next stage at once. The guards stay active. The revision is reviewed again before all clients get it. With --after, a repeated command cannot skip a stage.",
    arguments: [],
    options: [
      {
        flags: "--to <percentage>",
        check: must(
          (text) => /^[1-9]\d{0,2}$/.test(text) && Number(text) <= 100,
          "It must be a percentage, 1 to 100.",
        ),
        doc: "Percentage of the clients. 100 brings the revision into force. Default: the next stage.",
      },
      {
        flags: "--after <percentage>",
        check: must((text) => /^[1-9]\d?$/.test(text), "It must be a percentage, 1 to 99."),
        doc: "Percentage that `azimuth rollout` has shown. If the rollout is at another stage by now, nothing changes.",
      },
      {
        flags: "--force",
        doc: "Give the revision to all clients without asking, even if its review finds harm.",
      },
      reason,
      ...ofServer,
    ],
    negative:
      "there is no rollout, its stage is not that of --after, the review refuses the revision, or no majority of the servers can be reached",
    examples: [
      { line: "azimuth rollout promote --after 5", doc: "begin the stage after that of 5 %" },
      { line: "azimuth rollout promote --to 100", doc: "bring it into force now" },
    ],
    run: runPromoteCommand,
  },
  {
    name: "rollout abort",
    summary: "withdraw the revision that is rolled out",
    doc: "All clients get the revision in force again.",
    arguments: [],
    options: [reason, ...ofServer],
    negative: "there is no rollout, or no majority of the servers can be reached",
    examples: [{ line: "azimuth rollout abort --reason weights", doc: "end the rollout" }],
    /** A move to 0 percent withdraws the revision. */
    run: (call: ClusterCall) =>
      withServer(call, (server) => runRolloutMove(server, { percent: 0 }, call.options.reason)),
  },
  {
    name: "revision",
    summary: "print the number of the revision in force",
    doc: "With a file, prints the latest revision that has exactly this configuration and its zone files.",
    arguments: [{ name: "file", required: false, doc: "Configuration of a checkout." }],
    options: ofServer,
    negative: "no revision has these files, or no majority of the servers can be reached",
    examples: [
      { line: "azimuth revision", doc: "the revision in force; 0 before the first one" },
      { line: "azimuth revision new.yaml", doc: "the revision that this checkout has" },
    ],
    run: runRevisionCommand,
  },
  {
    name: "history",
    summary: "list the revisions of the shared configuration",
    doc: "The latest one comes first. The last 100 are kept.",
    arguments: [],
    options: ofServer,
    negative: "the server refused the request",
    examples: [{ line: "azimuth history", doc: "who changed what, when and why" }],
    run: (call) => withServer(call, runHistory),
  },
  {
    name: "diff",
    summary: "show what a revision has changed",
    doc: "With one number, compares the revision with the previous one. With two numbers, compares the first with the second.",
    arguments: [
      { name: "revision", required: true, check: revisionCheck, doc: "Number of the revision." },
      {
        name: "other",
        required: false,
        check: revisionCheck,
        doc: "Number of the second revision.",
      },
    ],
    options: ofServer,
    negative: "there is no such revision",
    examples: [
      { line: "azimuth diff 12", doc: "what revision 12 changed" },
      { line: "azimuth diff 9 12", doc: "what changed from revision 9 to 12" },
    ],
    run: (call) => {
      const [first, second] = call.args;
      const other = second === undefined ? null : Number(second);
      return withServer(call, (server) => runDiff(server, Number(first), other));
    },
  },
  {
    name: "fleet",
    summary: "show the servers of the cluster",
    doc: "Prints the leader and the other voters, whether they can be reached, and the revision that each serves. The followers come next. On a follower, it prints which server it follows, and how old its health data is.",
    arguments: [],
    options: ofServer,
    negative:
      "no change is possible, a server does not serve all of the latest revision, or servers serve different data",
    examples: [{ line: "azimuth fleet", doc: "all servers, with their revisions" }],
    run: (call) => withServer(call, runClusterStatus),
  },
  {
    name: "fleet add",
    summary: "add a server to the cluster",
    doc: "Also changes the address of a server, and adds a removed one again. Its certificate must be in the file `node.cluster.ca` of the others.",
    arguments: [
      {
        name: "member",
        required: true,
        check: serverNameCheck,
        doc: "Name of the server, its `node.name`.",
      },
      {
        name: "address",
        required: false,
        doc: "Address or host name, with the port, where the others reach it. Default: its previous one.",
      },
    ],
    options: ofServer,
    negative: "the server is in the cluster already, or no majority of the servers can be reached",
    examples: [{ line: "azimuth fleet add ns4 192.0.2.54:5301", doc: "add a fourth server" }],
    /** The address "" keeps the server's previous one. */
    run: (call) =>
      withServer(call, (server) => runMembership(server, call.args[0]!, call.args[1] ?? "")),
  },
  {
    name: "fleet remove",
    summary: "remove a server from the cluster",
    doc: "The server keeps answering with its last revision, but gets no more changes.",
    arguments: [
      { name: "member", required: true, check: serverNameCheck, doc: "Name of the server." },
    ],
    options: ofServer,
    negative: "there is no such server, or the others would not be a majority without it",
    examples: [{ line: "azimuth fleet remove ns2", doc: "continue without ns2" }],
    /** The address null removes the server. */
    run: (call) => withServer(call, (server) => runMembership(server, call.args[0]!, null)),
  },
];

export const commands: Commands = { heading: "Cluster", verbs: withActions(ownActions, verbs) };

/**
 * Runs `azimuth apply`. The new configuration may differ from the file that is used to find the
 * server.
 */
async function runApplyCommand(call: ClusterCall): Promise<Outcome> {
  const { terminal, args, options } = call;
  const chosen = chooseConfig(terminal, args[0] ?? options.config, undefined);
  if ("error" in chosen) return { misuse: chosen.error };

  const staged = parseStagesRequest(options);
  if (staged !== undefined && "misuse" in staged) return staged;
  if (options.markdown && options.json) return { misuse: "choose either --markdown or --json" };

  if (options.markdown) return runMarkdownPreview(call, chosen.path, staged);
  return withServer(call, (server) => runApply(server, chosen.path, options, staged));
}

async function runRevisionCommand(call: ClusterCall): Promise<Outcome> {
  const [file] = call.args;
  const chosen = file === undefined ? { path: null } : chooseConfig(call.terminal, file, undefined);
  if ("error" in chosen) return { misuse: chosen.error };
  return withServer(call, (server) => runRevision(server, chosen.path, call.options));
}

/**
 * Reads the options of a staged rollout. Returns undefined if all clients get the change at once,
 * and `misuse` for options of stages without --staged.
 */
function parseStagesRequest({
  staged,
  stages,
  stageTime,
  force,
}: ClusterOptions): StagesRequest | undefined | { readonly misuse: string } {
  if (staged === undefined) {
    const hasStageOptions = (stages ?? stageTime) !== undefined;
    return hasStageOptions ? { misuse: "--stages and --stage-time need --staged" } : undefined;
  }

  const request = {
    ...(stages !== undefined && { stages: parseStages(stages) }),
    ...(stageTime !== undefined && { stageSecs: parseDuration(stageTime)! / 1000 }),
  };
  return force ? { ...request, force } : request;
}

/** Parses a list such as `5,30,100`. Percent signs are allowed. An empty item gives NaN, not 0. */
function parseStages(text: string): readonly number[] {
  return text.split(",").map((stage) => Number(stage.trim().replace(/%$/, "") || Number.NaN));
}

function runPromoteCommand(call: ClusterCall): Promise<Outcome> {
  const { to, after, reason, force } = call.options;
  const expectedStage = after === undefined ? {} : { after: Number(after) };
  // A `percent` of null means the next stage.
  const move = {
    percent: to === undefined ? null : Number(to),
    ...expectedStage,
    ...(force && { force }),
  };
  return withServer(call, (server) => runRolloutMove(server, move, reason));
}
