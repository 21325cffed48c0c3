// SPDX-License-Identifier: Apache-2.0
/** The view Activity: changes of state, the audit log, and changes that can be undone. */
import { href } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { Empty, Tabs, View } from "../parts/layout.tsx";
import { Audit } from "./audit.tsx";
import { Changes } from "./changes.tsx";
import { Edits } from "./undo.tsx";

const CHANGES = { title: "Changes of state", href: href(["activity"]) };
const AUDIT = { title: "Audit log", href: href(["activity", "audit"]) };
const EDITS = { title: "Undo", href: href(["activity", "undo"]) };

export function Activity({ parts }: { parts: readonly string[] }) {
  const may = useMay();
  const tabs = [
    CHANGES,
    ...(may("listAudit") ? [AUDIT] : []),
    ...(may("listChanges") ? [EDITS] : []),
  ];
  const current = parts[0] === "audit" ? AUDIT : parts[0] === "undo" ? EDITS : CHANGES;
  return (
    <View title="Activity">
      {tabs.length > 1 && <Tabs label="Logs" tabs={tabs} current={current.title} />}
      {current === CHANGES && <Changes />}
      {current === EDITS && <Edits />}
      {current === AUDIT &&
        (may("listAudit") ? <Audit /> : <Empty>Your token may not read the audit log.</Empty>)}
    </View>
  );
}
