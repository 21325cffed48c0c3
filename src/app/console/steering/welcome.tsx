// SPDX-License-Identifier: Apache-2.0
/** The card "Get started", which the overview shows on a server that steers nothing yet. */

import { useCaller, useMay } from "../data/caller.ts";
import { Card } from "../parts/layout.tsx";
import { SignIn } from "../parts/sign-in.tsx";
import { openImportDialog } from "../zones/import.tsx";
import { SteerButton } from "./steer-name.tsx";

export function Welcome({ hasZones }: { hasZones: boolean }) {
  const may = useMay();
  const isMember = useCaller().follows.length === 0;
  const state = hasZones
    ? "This server has no POPs, so all clients get the same answers."
    : "This server has no zones yet.";
  return (
    <Card title="Get started">
      <p>
        {state} Steer a name to send each client to the nearest address that works
        {hasZones ? "." : ", or import the records of a domain from its present provider."}
      </p>
      <div class="row">
        <SteerButton />
        {!may("steerName") && isMember && (
          <p>
            To make changes: <SignIn asAdmin />
          </p>
        )}
        {!hasZones && may("createZone") && (
          <button type="button" onClick={openImportDialog}>
            Import a zone
          </button>
        )}
      </div>
    </Card>
  );
}
