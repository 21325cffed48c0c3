// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "History", which lists the revisions of the cluster's configuration, and the page of a
 * single revision. Both offer rollbacks. `inForce` is the number of the last revision that has
 * reached all clients. A rollout gives a revision to `percent` of the clients; 0 means that it was
 * withdrawn. `cluster.following` is set on a follower: a server without a vote, on which no changes
 * are made.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { ClusterDocument, RevisionDocument } from "../../../state/revision/documents.ts";
import { href, useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Search, Select } from "../parts/form.tsx";
import { Card, Empty, Facts, Notice, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { shorten, timeText } from "../parts/words.ts";
import { NeedsAdmin, WhereToChange } from "./common.tsx";
import { Diff } from "./diff.tsx";
import { RollbackButton } from "./rollback.tsx";
import { findRevisionInForce, isRunning, refusalText, revisionState } from "./server-states.ts";

export const useRevisions = () => useDocument(apiCall("listRevisions"));

const isRollbackTarget = ({ number, rollout }: RevisionDocument, inForce: number): boolean =>
  number !== inForce && !(rollout && isRunning(rollout));

function State({ revision, inForce }: { revision: RevisionDocument; inForce: number }) {
  const state = revisionState(revision, inForce);
  return state && <Badge tone={state.tone}>{state.text}</Badge>;
}

function Refused({ cluster }: { cluster: ClusterDocument }) {
  const text = refusalText(cluster);
  if (text === "") return null;
  return (
    <Notice tone="bad">
      <p>
        <strong>Revision {cluster.revision}:</strong> {text}.{" "}
        <a href={href(["cluster"])}>See why</a>
      </p>
    </Notice>
  );
}

function WhyNoRollback({ cluster }: { cluster: ClusterDocument }) {
  const may = useMay();
  if (cluster.following) return <WhereToChange cluster={cluster} />;
  return may("rollBack") ? null : <NeedsAdmin what="Rollbacks" />;
}

export function History({ cluster }: { cluster: ClusterDocument }) {
  const revisions = useRevisions();
  const [find, setFind] = useQuery("find");
  const mayRollBack = useMay()("rollBack");
  const inForce = findRevisionInForce(revisions.data ?? []);
  const matches = ({ number, author, reason }: RevisionDocument): boolean =>
    `${number}\n${author}\n${reason}`.toLowerCase().includes(find.toLowerCase());

  const columns: readonly (Column<RevisionDocument> | false)[] = [
    {
      title: "Revision",
      kind: "name",
      cell: ({ number }) => (
        <a class="nowrap" href={href(["cluster", "history", String(number)])}>
          Revision {number}
        </a>
      ),
    },
    { title: "State", cell: (row) => <State revision={row} inForce={inForce} /> },
    { title: "Reason", kind: "long", cell: reasonCell },
    { title: "Author", kind: "long", cell: ({ author }) => author },
    { title: "Made", cell: ({ at }) => at && <Ago at={at} /> },
    mayRollBack && {
      title: "Actions",
      kind: "actions",
      // The state is null for a revision that was in force and has been replaced. The list offers
      // no rollback to a withdrawn revision, which is probably faulty. Only the revision's own page
      // does.
      cell: (row) =>
        revisionState(row, inForce) === null && <RollbackButton revision={row.number} isSmall />,
    },
  ];

  const noRevisionText = "There is no revision yet. The command azimuth apply makes the first one.";
  return (
    <Card
      title="Revisions"
      actions={<Search label="Find a revision" value={find} onSearch={setFind} />}
    >
      <Refused cluster={cluster} />
      <Await of={revisions}>
        {(all) => (
          <Table
            key={find}
            label="Revisions"
            columns={columns}
            rows={all.filter(matches).reverse()}
            keyOf={({ number }) => String(number)}
            pageSize={25}
            empty={all.length === 0 ? noRevisionText : "No revision matches."}
          />
        )}
      </Await>
      <WhyNoRollback cluster={cluster} />
    </Card>
  );
}

function reasonCell({ reason, rollout }: RevisionDocument) {
  return (
    <>
      {reason || <span class="soft">none given</span>}
      {rollout?.percent === 0 && rollout.why && <p class="cl-aside">Withdrawn: {rollout.why}</p>}
    </>
  );
}

export function RevisionPage(props: { number: string; cluster: ClusterDocument | undefined }) {
  const { number, cluster } = props;
  const revisions = useRevisions();
  const inForce = findRevisionInForce(revisions.data ?? []);
  const revision = revisions.data?.find((candidate) => String(candidate.number) === number);
  const offersRollback = useMay()("rollBack") && cluster !== undefined;

  return (
    <View
      title={`Revision ${shorten(number, 12)}`}
      up={{ title: "History", href: href(["cluster", "history"]) }}
      note={revision && <State revision={revision} inForce={inForce} />}
      actions={
        offersRollback &&
        revision &&
        isRollbackTarget(revision, inForce) && <RollbackButton revision={revision.number} />
      }
    >
      <Await of={revisions}>
        {(all) =>
          revision === undefined ? (
            <Empty>There is no such revision, or it is not kept any more.</Empty>
          ) : (
            <>
              <Card title={revision.reason || "No reason was given"}>
                {cluster?.revision === revision.number && <Refused cluster={cluster} />}
                <About revision={revision} />
                {cluster?.following && <WhereToChange cluster={cluster} />}
              </Card>
              {cluster && !cluster.following && <Changes revision={revision.number} all={all} />}
            </>
          )
        }
      </Await>
    </View>
  );
}

function About({ revision: { author, at, commit, rollout } }: { revision: RevisionDocument }) {
  return (
    <Facts
      facts={{
        Author: author,
        Commit: commit,
        Made: at && timeText(at),
        Rollout: rollout && isRunning(rollout) && (
          <a href={href(["cluster", "rollout"])}>at {rollout.percent} % of the clients</a>
        ),
        [rollout?.percent === 0 ? "Withdrawn because" : "Promoted because"]: rollout?.why,
      }}
    />
  );
}

function Changes({ revision, all }: { revision: number; all: readonly RevisionDocument[] }) {
  // The number of the revision to compare with; "" for the one that this revision replaced.
  const [from, setFrom] = useQuery("from");
  const others = all.filter(({ number }) => number !== revision).reverse();
  const choices = [
    { value: "", title: "Compare with the one it replaced" },
    ...others.map(({ number, reason }) => ({
      value: String(number),
      title: shorten(`Compare with ${number}${reason && `: ${reason}`}`, 40),
    })),
  ];

  const select = <Select label="Compare with" choices={choices} value={from} onChoose={setFrom} />;
  return (
    <Card title="Changes" actions={others.length > 0 && select}>
      <Diff key={from} to={revision} from={/^\d+$/.test(from) ? Number(from) : undefined} />
    </Card>
  );
}
