// SPDX-License-Identifier: Apache-2.0
/**
 * Hooks for the world map: they measure its size, and pan and zoom its camera by mouse, touch and
 * keyboard.
 */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Camera, panCamera, type Size, zoomCamera } from "./camera.ts";
import { distance } from "./labels.ts";
import type { Point } from "./projection.ts";

/** Tracks the size of an element. Null until the element has been laid out. */
export function useSize(element: RefObject<HTMLElement | null>): Size | null {
  const [size, setSize] = useState<Size | null>(null);
  useLayoutEffect(() => {
    const observed = element.current!;
    const readSize = (): void => {
      if (observed.clientWidth > 0)
        setSize({ width: observed.clientWidth, height: observed.clientHeight });
    };
    const observer = new ResizeObserver(readSize);
    observer.observe(observed);
    return () => observer.disconnect();
  }, []);
  return size;
}

export type Move = (change: (camera: Camera) => Camera) => void;

export function findPointerPixel({ clientX, clientY, currentTarget }: MouseEvent): Point {
  const { left, top } = (currentTarget as Element).getBoundingClientRect();
  return { x: clientX - left, y: clientY - top };
}

/** Pixels that a pointer must move before a click becomes a drag. */
const DRAG_MIN = 4;
/** Pixels that an arrow key pans. */
const KEY_STEP = 60;
const ARROWS: Readonly<Record<string, readonly [number, number]>> = {
  ArrowLeft: [KEY_STEP, 0],
  ArrowRight: [-KEY_STEP, 0],
  ArrowUp: [0, KEY_STEP],
  ArrowDown: [0, -KEY_STEP],
};
const ZOOMS: Readonly<Record<string, number>> = { "+": 2, "=": 2, "-": 0.5 };

/**
 * Returns the event handlers for the map's SVG element. `onPoint` is called when a pointer goes
 * down, or moves without dragging.
 */
export function useGestures(size: Size, move: Move, onPoint: (event: PointerEvent) => void) {
  // The last position of each pressed pointer, by id.
  const pointers = useRef(new Map<number, Point>()).current;
  const release = ({ pointerId }: PointerEvent): void => void pointers.delete(pointerId);

  return {
    onPointerDown(event: PointerEvent) {
      if (event.button === 0) pointers.set(event.pointerId, findPointerPixel(event));
      onPoint(event);
    },
    onPointerUp: release,
    onPointerCancel: release,
    onPointerMove(event: PointerEvent) {
      if (event.buttons === 0) release(event);
      const [before, now] = [pointers.get(event.pointerId), findPointerPixel(event)];
      if (before === undefined) return onPoint(event);

      const picture = event.currentTarget as Element;
      if (!picture.hasPointerCapture(event.pointerId) && distance(before, now) < DRAG_MIN) return;
      // Capturing the pointer keeps the end of a drag from counting as a click on a mark.
      picture.setPointerCapture(event.pointerId);
      pointers.set(event.pointerId, now);

      // One pointer pans, and two pinch to zoom.
      const other = [...pointers].find(([id]) => id !== event.pointerId)?.[1];
      if (other === undefined) {
        return move((camera) => panCamera(camera, size, now.x - before.x, now.y - before.y));
      }
      const factor = Math.max(1, distance(now, other)) / Math.max(1, distance(before, other));
      move((camera) => zoomCamera(camera, size, factor, other));
    },
    onWheel(event: WheelEvent) {
      // The plain wheel scrolls the page. Browsers report a pinch on a touchpad as a wheel event
      // with Ctrl.
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      const [pixel, turn] = [findPointerPixel(event), Math.max(-50, Math.min(50, event.deltaY))];
      move((camera) => zoomCamera(camera, size, 2 ** (-turn / 80), pixel));
    },
    onDblClick(event: MouseEvent) {
      const pixel = findPointerPixel(event);
      move((camera) => zoomCamera(camera, size, event.shiftKey ? 0.5 : 2, pixel));
    },
    onKeyDown(event: KeyboardEvent) {
      const [arrow, factor] = [ARROWS[event.key], ZOOMS[event.key]];
      if (event.ctrlKey || event.metaKey || event.altKey || !(arrow || factor)) return;
      event.preventDefault();
      move((camera) =>
        arrow ? panCamera(camera, size, ...arrow) : zoomCamera(camera, size, factor!),
      );
    },
  };
}
