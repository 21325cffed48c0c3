// SPDX-License-Identifier: Apache-2.0
/**
 * The state against which a change of steering resources is checked, and the result of that check
 * (prepare.ts).
 */

import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { TableImage } from "../../serving/table/table-image.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import type { StoredOverrides } from "../../state/merge/steering/merge-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { CombineContext } from "../../steering/resource/overlay/combine.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";
import type { Server } from "../live-review/served.ts";
import type { EditInput } from "./edit-override.ts";
import type { PreparedChange } from "./types.ts";

/** The present state of the server, against which a change is checked. */
export interface Present extends Pick<EditInput, "staged">, Pick<Server, "services"> {
  /** The files and the stored rows, merged into what is served. */
  readonly merged: Merged;
  /** The stored rows: the changes made through the API. */
  readonly overrides: StoredOverrides;
  /** The merge reads the past of the rows from it (src/state/merge). */
  readonly reader: StoreReader | null;
  /** The revision of the files, in a cluster. */
  readonly revision: number | undefined;
  /** What is needed to decode and check the merged resources, with a cache. */
  readonly context: CombineContext;
  readonly core: CoreView;
  readonly memory: Pick<Memory, "table" | "control">;
  readonly image: TableImage;
  /** `node.signing.variantsMax`. */
  readonly variantsMax: number;
  /**
   * Adds the endpoints that come from outside, such as discovered ones. Without it there are none.
   */
  readonly expand?: (state: DesiredState) => DesiredState;
}

export interface Checked extends Omit<PreparedChange, "base" | "revision"> {
  /**
   * The steering before and after the change. The states have only the zones with steered names.
   */
  readonly states: readonly [before: DesiredState, after: DesiredState];
}
