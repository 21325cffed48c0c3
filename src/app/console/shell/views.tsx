// SPDX-License-Identifier: Apache-2.0
/** The five views, in the order of the navigation. */
import type { ComponentType } from "preact";
import { Activity } from "../activity/view.tsx";
import { Cluster } from "../cluster/view.tsx";
import { Overview } from "../overview/view.tsx";
import { Steering } from "../steering/view.tsx";
import { Zones } from "../zones/view.tsx";

export interface ViewRow {
  readonly title: string;
  /** The first segment of the view's addresses. */
  readonly path: string;
  /** The view is offered only to users who may call this API operation. */
  readonly needs: string;
  /** An SVG path in a 24 by 24 square. */
  readonly icon: string;
  /** The view's component. It gets the remaining segments of the address. */
  readonly Content: ComponentType<{ parts: readonly string[] }>;
}

export const views: readonly ViewRow[] = [
  {
    title: "Overview",
    path: "overview",
    needs: "getStatus",
    icon: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18ZM3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18",
    Content: Overview,
  },
  {
    title: "Steering",
    path: "steering",
    needs: "listPolicies",
    icon: "M3 12h5c4 0 4-6 8-6h5M8 12c4 0 4 6 8 6h5M18 3l3 3-3 3M18 15l3 3-3 3",
    Content: Steering,
  },
  {
    title: "Zones",
    path: "zones",
    needs: "listZones",
    icon: "M4 4h16v16H4ZM4 9h16M4 14.5h16M10 9v11",
    Content: Zones,
  },
  {
    title: "Cluster",
    path: "cluster",
    needs: "getFleet",
    icon: "M9 3h6v6H9ZM3 15h6v6H3ZM15 15h6v6h-6ZM12 9v3M6 15v-3h12v3",
    Content: Cluster,
  },
  {
    title: "Activity",
    path: "activity",
    needs: "listTransitions",
    icon: "M3 12h4l3-8 4 16 3-8h4",
    Content: Activity,
  },
];
