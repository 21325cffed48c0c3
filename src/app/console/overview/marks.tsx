// SPDX-License-Identifier: Apache-2.0
/**
 * Draws the marks (symbols) of POPs on the map, with their labels. labels.ts finds their positions.
 * They are drawn in pixels, so zooming does not change their size. A "spot" is one POP at its
 * position. A mark has one spot, or several that are close together, and takes its state from the
 * first. `chosen` is the id of the selected POP, or "".
 */
import { percentText, rateText, shorten } from "../parts/words.ts";
import { type Camera, type Size, toPixels } from "./camera.ts";
import { distance, type Mark, type Measures, placeMarks, type Spot } from "./labels.ts";
import {
  endpointsText,
  isTrouble,
  POP_STATES,
  type Pop,
  type PopState,
  rankPopState,
  stateText,
} from "./pop-state.ts";
import { project } from "./projection.ts";

export interface PopSpot extends Spot {
  readonly pop: Pop;
  /** An arrow character that points to a POP outside the picture; "" if the POP is inside. */
  readonly arrow: string;
}

export type PopMark = Mark<PopSpot>;

const NAME_MAX = 16;
const ARROWS = "→↘↓↙←↖↑↗";
/** Pictures narrower than this many pixels have smaller marks. */
const NARROW = 520;
/** The corner that the buttons cover. */
const BUTTONS = { width: 136, height: 42 };

/**
 * Lays out the marks for a camera. POPs outside the picture are left out, but troubled or selected
 * ones stay at its edge.
 */
export function layOutPopMarks(pops: readonly Pop[], chosen: string, camera: Camera, size: Size) {
  const spots = pops.flatMap((pop): PopSpot[] => {
    const pixel = toPixels(camera, size, project(pop.latitude, pop.longitude));
    const x = Math.max(0, Math.min(size.width, pixel.x));
    const y = Math.max(0, Math.min(size.height, pixel.y));
    const isUrgent = isTrouble(pop.state) || pop.pop === chosen;
    const isOutside = x !== pixel.x || y !== pixel.y;
    if (isOutside && !isUrgent) return [];

    // The direction from the edge to the POP, in eighths of a turn clockwise from the right: -4 to
    // 4. A negative one indexes `ARROWS` from its end.
    const octant = Math.round((4 * Math.atan2(pixel.y - y, pixel.x - x)) / Math.PI);
    // Only spots of one kind can share a mark, so the selected POP always has its own.
    const kind = pop.pop === chosen ? "chosen" : isUrgent ? pop.state : "up";
    return [{ x, y, kind, isUrgent, pop, arrow: isOutside ? ARROWS.at(octant)! : "" }];
  });

  // Sorted by state and not by traffic, so that labels do not jump with each poll.
  spots.sort((a, b) => rankPopState(a.pop.state) - rankPopState(b.pop.state));

  const peakRate = Math.max(1, ...pops.map(({ answersPerSecond }) => answersPerSecond ?? 0));
  // Marks shrink on a narrow or crowded map.
  const factor = size.width < NARROW || spots.length > 30 ? 0.75 : 1;
  const buttons = { ...BUTTONS, x: size.width - BUTTONS.width / 2, y: BUTTONS.height / 2 };
  return placeMarks(spots, size, (group) => measureMark(group, peakRate, factor), [buttons]);
}

/** Returns the sizes of a mark and its label. The mark of a healthy POP grows with its traffic. */
function measureMark(spots: readonly PopSpot[], peakRate: number, factor: number): Measures {
  const { state, answersPerSecond } = spots[0]!.pop;
  // A group has a fixed radius. That of a single POP goes from 6 to 11 pixels with its traffic,
  // times `factor`.
  const healthyRadius =
    spots.length > 1 ? 10 : factor * (6 + 5 * Math.sqrt((answersPerSecond ?? 0) / peakRate));
  const width = measureTextWidth(buildLabel(spots));
  if (!isTrouble(state)) return { radius: Math.round(healthyRadius), width: width + 4, height: 15 };
  // Labels of dead POPs have larger letters.
  if (state === "down")
    return { radius: factor < 1 ? 13 : 16, width: 1.09 * width + 16, height: 22 };
  return { radius: 12 * factor, width: width + 14, height: 19 };
}

const widths = new Map<string, number>();
let canvasContext: CanvasRenderingContext2D | undefined;

function measureTextWidth(text: string): number {
  if (canvasContext === undefined) {
    canvasContext = document.createElement("canvas").getContext("2d")!;
    canvasContext.font = `650 12px ${getComputedStyle(document.body).fontFamily}`;
  }
  if (!widths.has(text)) widths.set(text, Math.ceil(canvasContext.measureText(text).width));
  return widths.get(text)!;
}

/**
 * Builds the text beside a mark. A single POP is named, and so are all POPs of a troubled group if
 * their names fit. Any other group shows its first name and the number of the others: "fra +2".
 */
function buildLabel(spots: readonly PopSpot[]): string {
  const { pop, arrow } = spots[0]!;
  const state =
    spots.length === 1 || !isTrouble(pop.state) ? stateText(pop) : POP_STATES[pop.state].title;
  const allNames = spots.map((spot) => spot.pop.pop).join(", ");
  const isNamed = spots.length === 1 || (isTrouble(pop.state) && allNames.length <= NAME_MAX);
  const more = isNamed ? "" : `+${spots.length - 1}`;
  // A colon separates the name from a state that begins with a digit.
  const name = shorten(isNamed ? allNames : pop.pop, NAME_MAX) + (/^\d/.test(state) ? ":" : "");
  return [name, more, state, arrow].filter((word) => word !== "").join(" ");
}

export const popIdOfMark = ({ spots }: PopMark): string => spots[0]!.pop.pop;

/**
 * The text for screen readers. It begins with the visible label, because users of voice control
 * name the mark by it.
 */
function spokenText({ spots }: PopMark): string {
  const { endpoints, fullRatio, answersPerSecond } = spots[0]!.pop;
  if (spots.length > 1) {
    return `${buildLabel(spots)}: zoom in to ${spots.map(({ pop }) => pop.pop).join(", ")}`;
  }
  const load = fullRatio === null ? "" : `, load ${percentText(fullRatio)}`;
  return `${buildLabel(spots)}: ${endpointsText(endpoints)}, ${rateText(answersPerSecond)}${load}`;
}

/** SVG paths within a circle of radius 10. States differ in shape, not only in colour. */
const DISC = "M0-10a10 10 0 1 0 .01 0Z";
const SIGNS: Readonly<Record<PopState, readonly [shape: string, sign?: string]>> = {
  down: [DISC, "M-3.8-3.8l7.6 7.6m0-7.6-7.6 7.6"],
  full: ["M-8-8H8V8H-8Z", "M-4 0l4-4 4 4M-4 4.5l4-4 4 4"],
  degraded: ["M0-10 10.5 8.5H-10.5Z", "M0-3v4.5M0 5v.1"],
  unknown: ["M0-10.5 10.5 0 0 10.5-10.5 0Z", "M-2.5-2.5c0-3.5 5-3.5 5 0 0 2-2.5 1.5-2.5 4M0 5v.1"],
  drained: [DISC, "M-2.7-4v8M2.7-4v8"],
  up: [DISC],
  empty: [DISC],
};

function Sign({ state, radius }: { state: PopState; radius: number }) {
  const [shape, sign] = SIGNS[state];
  return (
    <g class={`map-sign map-${state}`} transform={`scale(${radius / 10})`}>
      <path d={shape} />
      {sign && <path d={sign} />}
    </g>
  );
}

/** The symbol of a state, for use beside text. Screen readers skip it. */
export function Icon({ state }: { state: PopState }) {
  return (
    <svg class="map-icon" viewBox="-12 -12 24 24" aria-hidden="true">
      <Sign state={state} radius={isTrouble(state) ? 10 : 7} />
    </svg>
  );
}

interface MarksProps {
  readonly marks: readonly PopMark[];
  readonly chosen: string;
  readonly onPress: (mark: PopMark) => void;
  /**
   * Gets the id of the first POP of the mark that has the keyboard focus; null when the focus
   * leaves.
   */
  readonly onFocus: (key: string | null) => void;
}

export function Marks({ marks, ...props }: MarksProps) {
  // Sorted by name, because an element that moves in the document loses the focus.
  const sorted = marks.toSorted((a, b) => (popIdOfMark(a) < popIdOfMark(b) ? -1 : 1));
  const dead = sorted.filter(({ spots }) => spots[0]!.pop.state === "down");
  const groups = sorted.filter(({ spots }) => spots.length > 1 && !spots[0]!.isUrgent);

  return (
    <>
      <g>
        {dead.map((mark) => (
          <circle
            key={popIdOfMark(mark)}
            class="map-halo"
            cx={mark.x}
            cy={mark.y}
            r={2 * mark.radius}
          />
        ))}
      </g>
      <path class="map-leaders" d={marks.map(buildLeaderPath).join("")} />
      <g>
        {sorted.map((mark) => (
          <OneMark key={popIdOfMark(mark)} mark={mark} {...props} />
        ))}
      </g>
      <g class="map-counts">
        {groups.map((mark) => (
          <text key={popIdOfMark(mark)} x={mark.x} y={mark.y}>
            {mark.spots.length}
          </text>
        ))}
      </g>
    </>
  );
}

/**
 * Returns the SVG path of a mark's leader lines: to its true position, and to the nearest point of
 * its label.
 */
function buildLeaderPath(mark: PopMark): string {
  const { x, y, home, label, hasLine, radius } = mark;
  const clampToSpan = (position: number, middle: number, length: number): number =>
    Math.max(middle - length / 2, Math.min(middle + length / 2, position));
  const end = `${clampToSpan(x, label.x, label.width)} ${clampToSpan(y, label.y, label.height - 4)}`;
  // The line to the true position is drawn only if that lies outside the symbol.
  const aside = distance(home, mark) > radius ? `M${x} ${y}L${home.x} ${home.y}` : "";
  return aside + (hasLine ? `M${x} ${y}L${end}` : "");
}

function OneMark({
  mark,
  chosen,
  onPress,
  onFocus,
}: Omit<MarksProps, "marks"> & { mark: PopMark }) {
  const { x, y, radius, spots, label } = mark;
  const { pop, state, fullRatio } = spots[0]!.pop;
  const [isGroup, isTroubled] = [spots.length > 1, isTrouble(state)];
  // A single healthy POP has a ring, which its load (`fullRatio`, 1 when full) fills.
  const hasRing = !isGroup && !isTroubled && fullRatio !== null;
  const { width, height } = label;

  return (
    // biome-ignore lint/a11y/useSemanticElements: SVG has no buttons.
    <g
      class={`map-mark map-mark-${isTroubled ? state : "quiet"}`}
      role="button"
      tabindex={0}
      data-mark={pop}
      aria-label={spokenText(mark)}
      aria-pressed={isGroup ? undefined : pop === chosen}
      onClick={() => onPress(mark)}
      onKeyDown={(event) => {
        if (event.key !== "Enter" && event.key !== " ") return;
        event.preventDefault();
        onPress(mark);
      }}
      onFocus={({ currentTarget }) => currentTarget.matches(":focus-visible") && onFocus(pop)}
      onBlur={() => onFocus(null)}
    >
      <g transform={`translate(${x} ${y})`}>
        <circle class="map-touch" r={radius + 3} />
        {isGroup && !isTroubled ? (
          <circle class="map-group" r={radius - 1} />
        ) : (
          <Sign state={state} radius={hasRing ? radius - 2.5 : radius - 1} />
        )}
        {hasRing && (
          <circle
            class="map-load"
            r={radius - 1}
            pathLength={1}
            stroke-dasharray={`${fullRatio} 1`}
          />
        )}
      </g>
      <g class="map-label" transform={`translate(${label.x} ${label.y})`}>
        <rect x={-width / 2} y={-height / 2} width={width} height={height} rx={4} />
        <text>{buildLabel(spots)}</text>
      </g>
    </g>
  );
}
