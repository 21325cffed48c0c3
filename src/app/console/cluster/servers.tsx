// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Servers". It shows whether the cluster can accept changes, and the state and revision of
 * each member and each follower. A follower is a server that copies the configuration but has no
 * vote. On a follower, the tab shows that server's own state in place of the members.
 */
import type { ComponentChildren, ComponentProps } from "preact";
import { useRef } from "preact/hooks";
import { findPartialRevision } from "../../../base/common/partial-revision.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import { href, useQuery } from "../data/address.ts";
import { Search } from "../parts/form.tsx";
import { Card, Notice } from "../parts/layout.tsx";
import { type Column, Pager, Table } from "../parts/table.tsx";
import { Ago, Badge, Marked, useNow } from "../parts/values.tsx";
import { countText, durationText, numberText, type Tone } from "../parts/words.ts";
import { RevisionLink, Tile, WhereToChange } from "./common.tsx";
import {
  type AssessedServer,
  assessServers,
  countSpareServers,
  describeOwnFollower,
  findServerTone,
  hasEtcd,
  listFollowerServers,
  listMemberServers,
  messageToSentence,
  refusalText,
  type Server,
  type Sightings,
  shortenSharedPaths,
} from "./server-states.ts";

export const FOLLOWERS_PER_PAGE = 25;

interface Props {
  readonly cluster: ClusterDocument;
}

/** `pager` turns the pages of the followers, which the server sends in parts. */
type Paged = Props & { readonly pager: ComponentProps<typeof Pager> };

export function Servers({ cluster, pager }: Paged) {
  // `trouble` is why no change is possible now, or "". `following` is set only on a follower, and
  // `followers` counts the servers that follow.
  const { trouble, warnings = [], rollout, following, followers } = cluster;
  return (
    <>
      {trouble !== "" && <ServerMessage tone="bad" text={trouble} />}
      {warnings.map((text) => (
        <ServerMessage key={text} tone="warn" text={text} />
      ))}
      {rollout && (
        <Notice>
          <p>
            <strong>Revision {rollout.revision} is being rolled out:</strong> {rollout.percent} % of
            the clients get it. <a href={href(["cluster", "rollout"])}>Follow the rollout</a>
          </p>
        </Notice>
      )}
      {following ? <Following cluster={cluster} /> : <Members cluster={cluster} />}
      {followers && followers.connected + followers.absent > 0 && (
        <Followers cluster={cluster} pager={pager} />
      )}
    </>
  );
}

function ServerMessage({ tone, text }: { tone: Tone; text: string }) {
  return (
    <Notice tone={tone}>
      <p>
        <Marked text={messageToSentence(text)} />
      </p>
    </Notice>
  );
}

function Members({ cluster }: Props) {
  const { members, trouble, leader, term } = cluster;
  const reached = members.filter(({ role }) => role !== "unreachable").length;
  const isEtcd = hasEtcd(cluster);
  const spare = countSpareServers(cluster);
  const marginText = spare === 0 ? "No more may fail" : `${spare} more may fail`;
  const etcdText = trouble === "" ? "Changes need etcd and one server" : "As last reported by etcd";
  const missingTone = !isEtcd && spare < 0 ? "bad" : "warn";
  const reachedTone = reached === members.length ? "" : missingTone;

  return (
    <>
      <dl class="cl-tiles">
        <Tile
          name="Changes"
          value={trouble === "" ? "Possible" : "Not possible"}
          tone={trouble === "" ? "" : "bad"}
        >
          {isEtcd ? "Agreed through etcd" : leader ? `${leader} leads, term ${term}` : "No leader"}
        </Tile>
        <Tile name="Servers reached" value={`${reached} of ${members.length}`} tone={reachedTone}>
          {isEtcd ? etcdText : spare < 0 ? "No majority" : marginText}
        </Tile>
        <RevisionTile cluster={cluster} />
        <FollowersTile cluster={cluster} />
      </dl>
      <Card title="Servers">
        <ServerTable
          label="Servers"
          roleTitle="Role"
          servers={listMemberServers(cluster)}
          cluster={cluster}
        />
      </Card>
    </>
  );
}

function RevisionTile({ cluster }: Props) {
  const { members, revision } = cluster;
  const serving = members.filter(({ progress }) => progress === "serves").length;
  const refusal = refusalText(cluster);
  const served = `Served by ${serving} of ${countText(members.length, "server")}`;
  return (
    <Tile
      name={cluster.rollout ? "Revision before the rollout" : "Latest revision"}
      value={<RevisionLink number={revision} />}
      tone={refusal ? "bad" : ""}
    >
      {revision === 0 ? "Each server serves its own files" : refusal || served}
    </Tile>
  );
}

function FollowersTile({ cluster: { followers, revision } }: Props) {
  const { connected = 0, absent = 0, serving = 0 } = followers ?? {};
  if (connected + absent === 0) return null;
  return (
    <Tile
      name="Followers connected"
      value={`${numberText(connected)} of ${numberText(connected + absent)}`}
      tone={absent > 0 ? "warn" : ""}
    >
      {numberText(serving)} with revision {revision}
    </Tile>
  );
}

function Following({ cluster }: Props) {
  // `ageSecs` and `generation` describe the last health data that the follower has accepted.
  // `doubted` counts reported failures that it has not confirmed yet. `refused` counts the messages
  // that it has refused since its start, and `refusal` is why it refuses them now, or "".
  const { server, ageSecs, doubted, refused, refusal, generation } = cluster.following!;
  const self = describeOwnFollower(cluster);
  return (
    <>
      <dl class="cl-tiles">
        <Tile name="Follows" value={server ?? "Nobody"} tone={server === null ? "bad" : ""}>
          {server === null ? "No server is reachable" : "A follower has no vote"}
        </Tile>
        <Tile name="Revision in force" value={<ServedRevision server={self} />}>
          {(findPartialRevision(self) ?? self.revision) === cluster.revision
            ? `The latest one${self.isCutOff ? " that it knows" : ""}`
            : `The latest is ${cluster.revision}`}
        </Tile>
        <Tile
          name="Health of endpoints"
          value={ageSecs === null ? "None yet" : `${durationText(ageSecs)} old`}
        >
          {doubted > 0
            ? `Checking ${countText(doubted, "reported failure")} with its own probes`
            : generation && `Generation ${generation}`}
        </Tile>
        {refused > 0 && (
          <Tile name="Refused messages" value={numberText(refused)} tone={refusal ? "bad" : ""}>
            {refusal || "Total since the start; none is refused now"}
          </Tile>
        )}
        <FollowersTile cluster={cluster} />
      </dl>
      <Card title="What it serves">
        <ServerTable
          label="What it serves"
          roleTitle="Follows"
          servers={[self]}
          cluster={cluster}
        />
        <WhereToChange cluster={cluster} />
      </Card>
    </>
  );
}

function Followers({ cluster, pager }: Paged) {
  const [find, setFind] = useQuery("find");
  const search = <Search label="Find a follower" value={find} onSearch={setFind} />;
  return (
    <Card title="Followers" actions={search}>
      <ServerTable
        label="Followers"
        roleTitle="Follows"
        servers={listFollowerServers(cluster)}
        cluster={cluster}
      />
      <Pager {...pager} />
    </Card>
  );
}

function ServerTable(
  props: Props & { label: string; roleTitle: string; servers: readonly Server[] },
) {
  const { cluster } = props;
  const lastSightings = useRef<Sightings>(new Map());
  // The clock ticks every 2 s, so that a lasting lag is reported even if the document does not
  // change.
  const { rows, sightings } = assessServers(
    props.servers,
    cluster,
    lastSightings.current,
    useNow(2000),
  );
  lastSightings.current = sightings;

  const nameCell = (row: AssessedServer) => (
    <>
      {row.name} {row.name === cluster.name && <span class="cl-aside nowrap">this server</span>}
    </>
  );
  const columns: readonly (Column<AssessedServer> | false)[] = [
    { title: "Server", kind: "name", cell: nameCell },
    { title: "State", cell: stateCell },
    { title: props.roleTitle, cell: ({ role }) => role },
    { title: "Revision", cell: revisionCell },
    { title: "Version", cell: ({ report }) => report?.digest?.version },
    rows.some(({ store }) => store?.version) && { title: "Store", cell: storeCell },
    rows.some(({ report }) => report?.signedUntil) && { title: "Signing", cell: signingCell },
    rows.some(({ address }) => address !== "") && {
      title: "Address",
      cell: ({ address }) => <span class="mono nowrap">{address}</span>,
    },
    rows.some(({ notes }) => notes.length > 0) && { title: "Notes", kind: "long", cell: notesCell },
  ];

  return (
    <Table
      label={props.label}
      columns={columns}
      rows={rows}
      keyOf={(row) => row.name}
      toneOf={findServerTone}
      empty="No server matches."
    />
  );
}

function stateCell({ state, progress, since }: AssessedServer) {
  return (
    <>
      <Badge tone={state.tone}>{state.text}</Badge>{" "}
      {progress === "unreachable" && since !== null && (
        <span class="cl-aside nowrap">
          lost <Ago at={since} />
        </span>
      )}
    </>
  );
}

/**
 * The revision that a server serves. `server.revision` is the last one that it served completely;
 * if it serves a newer one except for some faults, that one is shown "in part".
 */
function ServedRevision({ server }: { server: Server }) {
  const partial = findPartialRevision(server);
  return (
    <span class="nowrap">
      <RevisionLink number={partial ?? server.revision} />
      {partial !== null && ", in part"}
    </span>
  );
}

function revisionCell(server: AssessedServer) {
  const { revision, revisionSince, progress } = server;
  if (progress === "unreachable" && revision === 0) return null;
  if (findPartialRevision(server) !== null) return <ServedRevision server={server} />;
  return (
    <span class="nowrap">
      <RevisionLink number={revision} />{" "}
      <span class="cl-aside">
        {revision > 0 && revisionSince !== null && <Ago at={revisionSince} />}
      </span>
    </span>
  );
}

function storeCell({ store }: AssessedServer) {
  if (store === undefined) return null;
  return (
    <span class="nowrap">
      {numberText(store.version)} <span class="cl-aside mono">{store.digest.slice(0, 8)}</span>
    </span>
  );
}

function signingCell({ report }: AssessedServer): ComponentChildren {
  if (report === undefined) return null;
  const { signing, signedUntil } = report;
  return (
    <>
      {signing === "signer" ? "signs" : signing === "receiver" ? "gets signatures" : "unsigned"}{" "}
      {signedUntil && (
        <span class="cl-aside">
          first expiry <Ago at={signedUntil} />
        </span>
      )}
    </>
  );
}

function notesCell({ notes }: AssessedServer) {
  if (notes.length === 0) return null;
  return notes.map(({ text }) => (
    <p key={text} class="cl-note">
      <Marked text={shortenSharedPaths(text)} />
    </p>
  ));
}
