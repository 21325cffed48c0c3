// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Rollout". A rollout gives a new revision to a growing percentage of clients, in stages.
 * Its guards are checks, such as of the SERVFAIL rate, that withdraw the revision if they keep
 * failing. The tab shows stages and guards of the running rollout, or how the last one ended. An
 * ended rollout has the `percent` 100 if it reached all clients, and 0 if it was withdrawn. To
 * "move" a rollout is to change its percentage.
 */

import { Fragment } from "preact";
import { apiCall } from "../../../base/common/api.ts";
import type { ClusterDocument, RolloutDocument } from "../../../state/revision/documents.ts";
import { href } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Empty, Facts } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { durationText } from "../parts/words.ts";
import { Findings, NeedsAdmin, RevisionLink, WhereToChange } from "./common.tsx";
import { Diff } from "./diff.tsx";
import { useRevisions } from "./history.tsx";
import { MoveButtons } from "./move.tsx";
import { RollbackButton } from "./rollback.tsx";
import {
  findRevisionInForce,
  type GuardRow,
  isRunning,
  listGuardRows,
  listRolloutStages,
  type Stage,
} from "./server-states.ts";

const POLL_INTERVAL_MS = 2000;
const POLICIES_SHOWN = 10;

interface Props {
  readonly rollout: RolloutDocument;
}

export function Rollout({ cluster }: { cluster: ClusterDocument }) {
  const call = cluster.following ? null : apiCall("getRollout");
  const loaded = useDocument(call, POLL_INTERVAL_MS);
  if (call === null) {
    const { rollout } = cluster;
    return (
      <Card
        title={
          rollout
            ? `${rollout.percent} % of the clients get revision ${rollout.revision}`
            : "This server knows of no rollout"
        }
      >
        <WhereToChange cluster={cluster} />
      </Card>
    );
  }

  return (
    <Await of={loaded}>
      {(rollout) =>
        rollout.revision === 0 ? (
          <Card title="No rollout yet">
            <Empty>
              <code>azimuth apply --staged</code> gives a revision to a few clients first, and
              withdraws it if it does harm.
            </Empty>
          </Card>
        ) : (
          <>
            {isRunning(rollout) ? <Running rollout={rollout} /> : <Ended rollout={rollout} />}
            <Card title="Changes">
              <Diff key={rollout.revision} to={rollout.revision} />
            </Card>
          </>
        )
      }
    </Await>
  );
}

function Running({ rollout }: Props) {
  // `obstacles` are what the next stage waits for, besides the time.
  const { revision, percent, obstacles } = rollout;
  const mayMove = useMay()("promoteRollout");
  const guards = listGuardRows(rollout);
  const fails = guards.some(({ guard }) => guard?.holds === false);

  return (
    <>
      <Card
        title={`${percent} % of the clients get revision ${revision}`}
        tone={fails ? "bad" : ""}
        actions={mayMove && <MoveButtons rollout={rollout} fails={fails} />}
      >
        <Findings
          tone={fails ? "bad" : "warn"}
          title={
            fails
              ? "A guard fails. If that lasts, the servers withdraw the revision."
              : "The next stage waits"
          }
          lines={obstacles}
        />
        <Stages rollout={rollout} />
        <About rollout={rollout} />
        {!mayMove && <NeedsAdmin what="Promote and abort" />}
      </Card>
      <Card title="Guards">
        <Table
          label="Guards"
          columns={GUARD_COLUMNS}
          rows={guards}
          keyOf={({ server, guard }) => `${server} ${guard?.guard}`}
          toneOf={({ guard }) => (guard?.holds === false ? "bad" : "")}
          empty="No server has reported yet."
        />
      </Card>
    </>
  );
}

const GUARD_TITLES = {
  success: "Passed probes",
  latency: "Probe time",
  servfail: "SERVFAIL answers",
  load: "Load",
} as const;

const GUARD_COLUMNS: readonly Column<GuardRow>[] = [
  { title: "Server", kind: "name", cell: ({ server }) => server },
  {
    title: "State",
    cell: ({ guard }) =>
      guard === null ? (
        <Badge>no data</Badge>
      ) : (
        <Badge tone={guard.holds ? "good" : "bad"}>{guard.holds ? "holds" : "fails"}</Badge>
      ),
  },
  { title: "Guard", cell: ({ guard }) => guard && GUARD_TITLES[guard.guard] },
  { title: "Measured", kind: "long", cell: ({ guard }) => guard?.text ?? "Nothing to compare yet" },
  { title: "Clients", kind: "number", cell: ({ percent }) => `${percent} %` },
];

function Stages({ rollout }: Props) {
  return (
    <ol class="cl-stages" aria-label="Stages">
      {listRolloutStages(rollout).map(({ percent, state, passed }) => (
        <li key={percent} class={`cl-${state}`} aria-current={state === "now" ? "step" : undefined}>
          <span class="cl-track">
            <span style={{ width: `${100 * passed}%` }} />
          </span>
          <strong>{percent} %</strong>
          <span class="soft">{describeStage(rollout, percent, state)}</span>
        </li>
      ))}
    </ol>
  );
}

function describeStage(rollout: RolloutDocument, percent: number, state: Stage["state"]): string {
  if (state === "now") return `now, ${describeTimeLeft(rollout)}`;
  if (percent === 100) return "all clients";
  return state === "done" ? "passed" : "to come";
}

function describeTimeLeft({ next, obstacles }: RolloutDocument): string {
  if (next === null) return "until it is promoted";
  if (next.inSecs > 0) return `${durationText(next.inSecs)} left`;
  return obstacles.length > 0 ? "waits" : "ends now";
}

function About({ rollout }: Props) {
  // `at` is when the rollout began. `since`, `movedBy` and `why` describe its last move; `since`
  // equals `at` until there is one.
  const { revision, reason, author, at, since, movedBy, why, percent, policies } = rollout;
  const moved = percent === 0 ? "Withdrawn" : "Promoted";
  return (
    <div class="cl-about">
      <Facts
        facts={{
          Revision: (
            <>
              <RevisionLink number={revision} />
              {reason && `: ${reason}`}
            </>
          ),
          Begun: at && (
            <>
              <Ago at={at} /> {author && `by ${author}`}
            </>
          ),
          [moved]: since !== null && since !== at && (
            <>
              <Ago at={since} /> by {movedBy || "the servers"}
              {why && `: ${why}`}
            </>
          ),
          "Policies that it changes": policies && <Policies ids={policies} />,
        }}
      />
    </div>
  );
}

function Policies({ ids }: { ids: readonly string[] }) {
  if (ids.length === 0) return <>None, so no answer changes until the rollout is complete.</>;
  return (
    <>
      {ids.slice(0, POLICIES_SHOWN).map((id, i) => (
        <Fragment key={id}>
          {i > 0 && ", "}
          <a href={href(["steering", "policies", id])}>{id}</a>
        </Fragment>
      ))}
      {ids.length > POLICIES_SHOWN && ` and ${ids.length - POLICIES_SHOWN} more`}
    </>
  );
}

function Ended({ rollout }: Props) {
  // After a withdrawal, `obstacles` names the servers that still serve the revision.
  const { revision, percent, obstacles } = rollout;
  const { data: revisions = [] } = useRevisions();
  const mayRollBack = useMay()("rollBack");
  const inForce = findRevisionInForce(revisions);
  const previousInForce = findRevisionInForce(revisions.filter(({ number }) => number < revision));
  // A rollback is offered while this revision is in force, if an earlier one was. The number 0
  // means none.
  const canReturn = percent === 100 && inForce === revision && previousInForce > 0;
  // Another revision is in force: a later one, or an earlier one after a withdrawal.
  const isReplaced = inForce > revision || (percent === 0 && inForce > 0);

  return (
    <Card
      title={`Revision ${revision} ${percent === 0 ? "was withdrawn" : "has reached all clients"}`}
      tone={percent === 0 && inForce < revision ? "warn" : ""}
      actions={canReturn && mayRollBack && <RollbackButton revision={previousInForce} />}
    >
      <Findings tone="warn" title="Not withdrawn everywhere yet" lines={obstacles} />
      {percent === 100 && <Stages rollout={rollout} />}
      <About rollout={rollout} />
      {isReplaced && (
        <p>
          Revision <RevisionLink number={inForce} /> is in force.
        </p>
      )}
      {canReturn && !mayRollBack && <NeedsAdmin what="Rollbacks" />}
    </Card>
  );
}
