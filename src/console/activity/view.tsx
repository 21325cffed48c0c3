// SPDX-License-Identifier: Apache-2.0
/** The view Activity: changes of state, and the audit log for those who may read it. */
import { href } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { Empty, Tabs, View } from "../parts/layout.tsx";
import { Audit } from "./audit.tsx";
import { Changes } from "./changes.tsx";

const CHANGES = { title: "Changes of state", href: href(["activity"]) };
const AUDIT = { title: "Audit log", href: href(["activity", "audit"]) };

export function Activity({ parts }: { parts: readonly string[] }) {
  const mayAudit = useMay()("listAudit");
  const isAudit = parts[0] === "audit";
  return (
    <View title="Activity">
      {mayAudit && (
        <Tabs label="Logs" tabs={[CHANGES, AUDIT]} current={(isAudit ? AUDIT : CHANGES).title} />
      )}
      {!isAudit && <Changes />}
      {isAudit && (mayAudit ? <Audit /> : <Empty>Your token may not read the audit log.</Empty>)}
    </View>
  );
}
