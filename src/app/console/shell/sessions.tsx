// SPDX-License-Identifier: Apache-2.0
/**
 * The button to sign out, and the list of sessions. The list is a dialog and not part of a view,
 * because users whose `rights` are limited have few views.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { SessionDocument as Session } from "../../../features/sessions/schemas.ts";
import { useCaller, useMay } from "../data/caller.ts";
import { sendApiChange, useDocument } from "../data/documents.ts";
import { openDialog } from "../parts/dialog.tsx";
import { useAction } from "../parts/form.tsx";
import { Await, Problem } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { timeText } from "../parts/words.ts";

const endSession = (id: string) =>
  sendApiChange(apiCall("endSession", { params: { session: id } }));

export function SessionButtons() {
  const { session, signInUrl } = useCaller();
  const isAdmin = useMay()("listTokens");
  const { run, error } = useAction();
  if (session === undefined && (signInUrl === undefined || !isAdmin)) return null;

  const open = () => openDialog({ title: "Sessions", isWide: true, content: () => <Sessions /> });
  return (
    <>
      {session !== undefined && (
        <button type="button" class="link" onClick={() => run(() => endSession(session))}>
          Sign out
        </button>
      )}
      <Problem error={error} isBrief />
      <button type="button" class="link" onClick={open}>
        Sessions
      </button>
    </>
  );
}

function Sessions() {
  const { server, session: ownId } = useCaller();
  const sessions = useDocument(apiCall("listSessions"));
  const { run, error } = useAction();

  const columns: readonly Column<Session>[] = [
    {
      title: "User",
      kind: "name",
      cell: ({ id, user }) => (id === ownId ? `${user} (this browser)` : user),
    },
    { title: "Role", cell: ({ role, isLimited }) => (isLimited ? `${role} (some zones)` : role) },
    { title: "From", cell: ({ from }) => from },
    { title: "Started", cell: ({ startedAt }) => timeText(startedAt) },
    { title: "Expires", cell: ({ expiresAt }) => timeText(expiresAt) },
    {
      title: "Actions",
      kind: "actions",
      cell: ({ id, user }) => (
        <button
          type="button"
          aria-label={`End the session of ${user}`}
          onClick={() => run(() => endSession(id))}
        >
          End
        </button>
      ),
    },
  ];
  return (
    <>
      <p class="soft">
        These are the sessions on {server}. An admin ends those of a user on all servers with{" "}
        <code>azimuth session end USER</code>.
      </p>
      <Problem error={error} />
      <Await of={sessions}>
        {(rows) => (
          <Table
            label="Sessions"
            columns={columns}
            rows={rows}
            keyOf={({ id }) => id}
            empty="Nobody is signed in."
          />
        )}
      </Await>
    </>
  );
}
