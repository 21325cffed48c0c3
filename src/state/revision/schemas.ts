// SPDX-License-Identifier: Apache-2.0
/**
 * The shapes of the API's documents about a cluster and its revisions. The reference of the API is generated from
 * them, and commands check replies against them.
 *
 * In field names, a `subscriber` is a follower.
 */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { guardNames } from "./rollout-guard.ts";
import { comparedParts } from "./served.ts";

const text = z.string();
const count = z.int().nonnegative();
const time = z.string().describe("ISO 8601 in UTC.");
const texts = z.array(text);
const percent = z.int().min(0).max(100);

const inForce = count.describe(
  "The last revision that the server has served completely; 0 for none.",
);

const serverReport = deferLooseObject(() => ({
  digest: z
    .looseObject({
      revision: count.describe("The revision that the digests describe."),
      version: text.describe("Version of Azimuth. Only servers of the same version are compared."),
      zones: text.describe("Records and options of zones, without serials and secondary zones."),
      steering: text.describe("POPs, pools, endpoints, probes, maps and policies."),
      maps: text.describe("The regions of clients, as compiled from the databases."),
      drains: text.describe("Forced states of the whole cluster."),
      signals: text
        .optional()
        .describe("Failed endpoints, drains of agents, and latencies. Absent while they change."),
      storeVersion: count
        .optional()
        .describe("The version of the store that the digests describe."),
    })
    .nullable()
    .describe("Digests of the served data. Null during a compilation, and without a revision."),
  warnings: texts.describe("What needs attention on this machine."),
  localForced: z
    .array(z.looseObject({ subject: text, state: z.enum(["draining", "down", "up"]) }))
    .optional()
    .describe("Forced states that apply to this server alone; 20 at most."),
  serials: z
    .array(z.looseObject({ zone: text, serial: count }))
    .optional()
    .describe("For a follower: serials of its former store that the cluster has not passed yet."),
  signing: z
    .enum(["signer", "receiver"])
    .optional()
    .describe("Whether the server has the keys of signed zones."),
  signedUntil: text.optional().describe("When the first of its signatures expires. ISO 8601."),
  cannotAddKeys: z.boolean().optional().describe("The server has failed to save a new key."),
  ownZones: texts
    .optional()
    .describe("Before the first revision: up to 100 zones of its own files."),
  ended: texts.optional().describe("What its first revision removed from its own files."),
  version: text.optional().describe("Version of Azimuth."),
  serialsDigest: text.optional().describe("Digest of the serials of its secondary zones."),
  serialDifferences: z
    .array(
      z.looseObject({
        zone: text,
        serials: z.array(z.looseObject({ serial: count, servers: texts, count })),
      }),
    )
    .optional()
    .describe(
      "For a voter: up to 10 secondary zones whose serials differ among the servers, newest serial first.",
    ),
}));

const serverFields = {
  refused: count
    .optional()
    .describe("The revision that the server refuses, completely or in part; 0 for none."),
  report: serverReport.optional().describe("Absent until the server has sent one."),
  differs: z
    .array(z.enum(comparedParts))
    .optional()
    .describe("The kinds of data in which the server differs from most of the others."),
  store: deferLooseObject(() => ({
    version: count.describe("Version of the store. It rises with each change."),
    digest: text.describe("Digest of the contents of the store."),
    isShared: z.boolean().describe("False while the store has to be copied from another server."),
  }))
    .optional()
    .describe("Its copy of the changes made at run time."),
  progress: z
    .enum(["serves", "refuses", "pending", "unreachable"])
    .optional()
    .describe("Its state relative to the latest revision. `pending`: it does not serve it yet."),
};

/** The servers and followers, as `azimuth fleet` shows them. */
export const clusterShape = deferLooseObject(() => ({
  name: text.describe("The server that was asked."),
  leader: text.describe("Empty while there is none."),
  term: count,
  revision: count.describe("The latest revision that this server knows."),
  trouble: text.describe("Why no change is possible now; empty if changes are."),
  members: z.array(
    z.looseObject({
      name: text,
      address: text,
      role: z.enum(["leader", "follower", "learner", "member", "unreachable"]),
      since: time.nullable(),
      revision: inForce,
      revisionSince: time.nullable(),
      reasons: texts.describe("Why the server does not serve the latest revision."),
      ...serverFields,
    }),
  ),
  rollout: z
    .looseObject({
      revision: count,
      percent: percent.describe("Percentage of the clients that get it."),
    })
    .nullable()
    .describe("A revision that only some clients get."),
  subscribers: z
    .array(
      z.looseObject({
        name: text,
        follows: text.describe("The server that the follower is connected to."),
        revision: inForce,
        since: time.describe("When the follower began to serve that revision."),
        generation: text.describe(
          "Generation of the last health data that the follower has accepted.",
        ),
        reasons: texts.describe("Why the follower lacks or refuses data of the cluster."),
        refusal: z
          .looseObject({
            reason: text,
            isOlder: z.boolean().describe("The messages are older than the follower's own state."),
          })
          .optional()
          .describe("Given while it refuses messages of the cluster."),
        ...serverFields,
      }),
    )
    .optional()
    .describe("Servers that follow the cluster."),
  absentSubscribers: z
    .array(
      z.looseObject({
        name: text,
        follows: text,
        revision: inForce,
        seenAt: time,
        reasons: z
          .array(text)
          .optional()
          .describe("Given if it refused the cluster's messages as older than its own state."),
        signedUntil: time
          .optional()
          .describe("When the first of its signatures expires. Not given without signed zones."),
      }),
    )
    .optional()
    .describe(
      "Servers that have followed the cluster in the last 24 hours, and are not connected.",
    ),
  following: z
    .looseObject({
      server: text
        .nullable()
        .describe("The server that it follows; null while it cannot reach any."),
      generation: text.describe(
        "Generation of the last health data that the follower has accepted.",
      ),
      ageSecs: count.nullable().describe("Age of that health data; null if there is none."),
      doubted: count.describe("Failures that it has not confirmed yet, and probes itself."),
      refused: count.describe("Messages that it has refused since its start."),
      refusal: text.describe("Why it refuses them now; empty if it does not."),
      inForce,
      reasons: texts.describe("Why the server does not serve the latest revision."),
      report: serverReport,
      servers: texts.describe("The servers of the cluster, where changes are made."),
    })
    .optional()
    .describe("Only for a server that follows a cluster."),
  warnings: texts.optional().describe("What needs attention, and concerns no single server."),
  followers: z
    .looseObject({
      connected: count,
      serving: count.describe("Number of followers that serve the latest revision."),
      absent: count,
      next: text.describe("The cursor of the next followers; empty after the last one."),
    })
    .optional()
    .describe("Counts of all followers, including those that the query leaves out."),
  shutOut: texts
    .optional()
    .describe("Servers that are refused since a recovery, and answer with old data."),
  otherVersions: z
    .array(z.looseObject({ name: text, protocol: count }))
    .optional()
    .describe("Servers and followers with another protocol, to which this server does not talk."),
  lacksPort: z
    .boolean()
    .optional()
    .describe("This voter cannot listen for other servers; `trouble` has the reason."),
}));

/** The running rollout, or else the last one. */
export const rolloutShape = deferLooseObject(() => ({
  revision: count.describe("0 if there was no rollout yet."),
  author: text.describe("Author of the revision."),
  reason: text.describe("Reason for the revision."),
  at: time.nullable(),
  percent: percent.describe(
    "Percentage of the clients that get the revision. 100: it is in force. 0: it was withdrawn.",
  ),
  since: time.nullable(),
  movedBy: text.describe("The operator who set this percentage; empty if a server did."),
  why: text.describe("Reason for this percentage; empty if the stage before it was over."),
  stages: z.array(percent),
  stageSecs: count,
  next: z
    .looseObject({ percent, inSecs: count.describe("Seconds until the present stage is over.") })
    .nullable()
    .describe("The next stage, if there is one."),
  policies: texts
    .optional()
    .describe(
      "Policies that the revision changes, once a server serves them. Its other changes wait for the last stage.",
    ),
  obstacles: texts.describe(
    "What the next stage waits for, in addition to the time. After a withdrawal: the servers that still serve the revision.",
  ),
  warnings: texts
    .optional()
    .describe("The review of its files. Only in the reply to a promotion to all clients."),
  /** The reachable servers. Empty after the rollout has ended. */
  servers: z.array(
    z.looseObject({
      name: text,
      percent: percent.describe("Percentage of its clients that the server gives the revision to."),
      guards: z.array(
        z.looseObject({
          guard: z.enum(guardNames),
          holds: z.boolean(),
          text: text.describe("What was measured."),
        }),
      ),
    }),
  ),
}));

/** The review before a staged revision goes to all clients. */
export const promotionShape = z.looseObject({
  warnings: texts.describe("The review of its files, with the changes made at run time up to now."),
  refusals: texts.describe("The warnings for which the promotion needs `force`."),
});

export const revisionShape = deferLooseObject(() => ({
  number: count,
  at: time.nullable(),
  author: text,
  reason: text,
  commit: text.optional().describe("The git commit that it was applied from."),
  folderId: text
    .optional()
    .describe("Identifies the folder that it was applied from, without a commit."),
  rollout: z
    .looseObject({
      percent: percent.describe(
        "Percentage of the clients that got the revision. 100: all of them. 0: it was withdrawn.",
      ),
      why: text,
    })
    .optional()
    .describe("Only for a revision that is or was rolled out in stages."),
  files: z
    .array(z.looseObject({ path: text, digest: text.describe("SHA-256.") }))
    .optional()
    .describe("Only if one revision was asked for."),
  warnings: texts
    .optional()
    .describe("The review of its files. Only in the reply to the request that has made it."),
}));

/** Large files of a revision are sent in parts. */
export const filePartShape = deferLooseObject(() => ({
  size: count.describe("Bytes of the whole file."),
  offset: count.describe("Bytes before this part."),
  data: text.describe("The part in base64."),
}));

/** The review of a proposed revision (src/features/cluster/control/preview.ts). */
export const previewShape = deferLooseObject(() => ({
  overridden: texts.describe(
    "Changes that were made at run time, and that the new files override.",
  ),
  broken: texts.describe("Changes that were made at run time, and cannot be served with them."),
  harms: texts
    .optional()
    .describe(
      "What clients, secondaries and validators lose. With `node.requireForce` it is in `broken`.",
    ),
  losses: texts.describe("Steered names that would lose addresses, with the present health."),
  findings: texts.optional().describe("What `azimuth check` finds in the zones that change."),
  rejected: texts.optional().describe("The harms for which servers would reject a zone."),
  unusable: texts
    .optional()
    .describe("The harms that are secrets, databases or options which this server lacks."),
  missing: texts.describe(
    "Digests of files that the server needs first. Send them, and ask again; until then the other lists are empty.",
  ),
}));

const diffLineShape = deferLooseObject(() => ({
  sign: text.describe(
    "`-` removed, `+` added, a space unchanged, `@` for lines that are left out.",
  ),
  text,
  before: count.describe("Line number in the revision `from`; 0 if it is not there."),
  after: count.describe("Line number in the revision `to`; 0 if it is not there."),
}));

/** One page of the differences between two revisions. */
export const changesShape = deferLooseObject(() => ({
  from: count,
  to: count,
  count: count.describe("Files that differ and match `find`."),
  files: z
    .array(
      z.looseObject({
        path: text,
        change: z.enum(["added", "removed", "changed"]),
        sizeBefore: count.optional().describe("Bytes."),
        sizeAfter: count.optional().describe("Bytes."),
        shown: z
          .enum(["all", "part", "binary", "large"])
          .optional()
          .describe(
            "`part`: the first 1,000 lines. Binary files and those above 64 MiB have none.",
          ),
        added: count.optional().describe("Lines."),
        removed: count.optional().describe("Lines."),
        lines: z.array(diffLineShape).optional(),
      }),
    )
    .describe("`azimuth.yaml` first. Only `/diff` has more than `path` and `change`."),
  next: text.describe("The cursor of the next files; empty after the last one."),
}));

/** What a rollback would do. */
export const rollbackShape = deferLooseObject(() => ({
  revision: count,
  inForce: count.describe("The revision that it would replace."),
  changedFiles: count,
  withdraws: z
    .looseObject({ revision: count, percent })
    .nullable()
    .describe("The revision that is being rolled out, and has to be withdrawn first."),
  overridden: previewShape.shape.overridden,
  broken: previewShape.shape.broken,
  harms: previewShape.shape.harms,
  findings: previewShape.shape.findings,
  losses: texts.describe("Names that would lose addresses, with the present health."),
  doubts: texts.describe("Checks that could not be made, with the reason."),
}));
