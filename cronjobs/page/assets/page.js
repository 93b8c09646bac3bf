// Keeps the page up to date, and lets marks of the timeline be read by keys. The page is
// right without it.
"use strict";

const period = 15000;
const timeout = 10000;
const live = ["main", "asof", "foot"];

// selector finds an element again after its page was replaced.
function selector(e) {
  if (e?.id) return "#" + CSS.escape(e.id);
  if (e?.matches("summary")) return selector(e.parentElement) + " > summary";
  const link = e?.getAttribute("href");
  return link && `main a[href="${CSS.escape(link)}"]`;
}

// What is in sight, focused, open or chosen stays so when the contents are replaced.
function replace(page) {
  const focused = selector(document.activeElement);
  const open = [...document.querySelectorAll("details[open]")].map((d) => d.id);
  const scrolled = [...document.querySelectorAll(".scroll")].map((s) => [s.scrollLeft, s.scrollTop]);
  document.body.classList.remove("lost");
  document.getElementById("lost").textContent = "";
  for (const id of live) {
    document.getElementById(id).replaceWith(page.getElementById(id));
  }
  for (const id of open) {
    const details = document.getElementById(id);
    if (details) details.open = true;
  }
  document.querySelectorAll(".scroll").forEach((s, i) => scrolled[i] && s.scrollTo(...scrolled[i]));
  if (focused) document.querySelector(focused)?.focus({ preventScroll: true });
  const mark = chosen && [...document.querySelectorAll(`#${chosen.lane} use`)].find((m) => m.textContent === chosen.title);
  if (mark) read(mark);
  showInTab(page.title, page.getElementById("icon").getAttribute("href"));
}

// showInTab sets the title and the icon, which are all that a tab in the background shows.
function showInTab(title, icon) {
  if (document.title !== title) document.getElementById("change").textContent = title; // to be read aloud
  document.title = title;
  document.getElementById("icon").setAttribute("href", icon);
}

// lost says why the page is out of date, and withdraws its verdicts.
function lost(why) {
  const seen = document.querySelector("#asof time");
  const text = `${why}. This is what was known on ${seen.dateTime.slice(0, 10)} at ${seen.textContent}.`;
  const alert = document.getElementById("lost");
  if (alert.textContent !== text) alert.textContent = text;

  const unknown = () => document.getElementById("unknown").content.cloneNode(true);
  document.body.classList.add("lost");
  document.getElementById("verdict")?.replaceChildren(unknown(), " this page is out of date");
  document.querySelectorAll(".fleet .mark").forEach((mark) => mark.replaceWith(unknown()));
  document.querySelectorAll("main time").forEach((time) => (time.textContent = time.title)); // "1 minute ago" would not stay true
  showInTab(`${document.querySelector("h1").textContent}: unknown · etcdha`, document.getElementById("icon").dataset.unknown);
}

// Somebody who copies text is not disturbed, for some periods.
const patience = 4;
let patient = 0;

function selecting() {
  const busy = !getSelection().isCollapsed && patient < patience;
  patient = busy ? patient + 1 : 0;
  return busy;
}

let asking = false;

async function refresh() {
  if (asking) return;
  asking = true;
  try {
    // Not the whole address: it may have the token in it, which fetch refuses.
    const answer = await fetch(location.origin + location.pathname + location.search, { cache: "no-store", signal: AbortSignal.timeout(timeout) });
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (live.every((id) => page.getElementById(id))) {
      const hasNewVerdict = page.title !== document.title;
      if (hasNewVerdict || !selecting()) replace(page);
    } else if (answer.status === 401) {
      lost("The daemon needs the token again: reload the page");
    } else {
      lost(`The daemon does not show this page (${`${answer.status} ${answer.statusText}`.trim()})`);
    }
  } catch (e) {
    // A script cannot tell a refused certificate from a refused connection.
    lost(e.name === "TimeoutError" ? "The daemon does not answer (timeout)"
      : "The daemon has stopped, cannot be reached, or has restarted with a new certificate: reload the page");
  } finally {
    asking = false;
  }
}

// A tab in the background also asks, although browsers slow its timer down to once a minute. A frozen tab cannot ask.
setInterval(refresh, period);
document.addEventListener("visibilitychange", () => document.hidden || refresh());
document.addEventListener("freeze", () => lost("The browser has paused this tab"));
document.addEventListener("resume", refresh);

// chosen is the mark that is read, and survives a refresh.
let chosen;

function read(mark) {
  document.querySelectorAll("use.on").forEach((m) => m.classList.remove("on"));
  mark.classList.add("on");
  chosen = { lane: mark.closest("svg").id, title: mark.textContent };
  document.getElementById("readout").textContent = chosen.title;
}

function markAt(event) {
  const mark = event.target.closest?.(".track use");
  if (mark) read(mark);
}

document.addEventListener("pointerover", markAt);
document.addEventListener("click", markAt);
document.addEventListener("keydown", (event) => {
  if (!event.target.matches?.(".track svg[tabindex]")) return;
  const marks = [...event.target.querySelectorAll("use")];
  const at = marks.findIndex((m) => m.classList.contains("on"));
  const to = {
    ArrowLeft: at < 0 ? marks.length - 1 : Math.max(at - 1, 0),
    ArrowRight: at < 0 ? 0 : Math.min(at + 1, marks.length - 1),
    Home: 0,
    End: marks.length - 1,
  }[event.key];
  if (to === undefined || !marks.length) return;
  event.preventDefault();
  read(marks[to]);
});
