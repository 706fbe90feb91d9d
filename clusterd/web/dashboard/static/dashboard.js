// Keeps a page up to date from its event stream, and says so when it cannot.
// The server renders all HTML; this script only patches it in and formats times.
"use strict";

const SILENCE_MAX = 3000; // Milliseconds. The server sends a tick at least every second.
const RETRY_PAUSE = 1000;
const TYPING_PAUSE = 150;
const root = document.documentElement;
const byId = (id) => document.getElementById(id);

root.classList.add("js");
if (storedTheme()) root.dataset.theme = storedTheme();

function storedTheme(theme) {
  try {
    if (theme) localStorage.theme = theme;
    return localStorage.theme;
  } catch {
    return undefined; // The browser forbids storage.
  }
}

// Patching

// Make `old` look like `fresh`, keeping the elements that hold focus, input and scroll position.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === old.getAttribute(name)) continue; // `open` is the viewer's.
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }
  patchChildren(old, fresh);
}

function patchChildren(parent, fresh) {
  const key = (node) => `${node.nodeName} ${node.id ?? ""}`;
  const unused = new Map();
  for (const node of parent.childNodes) {
    if (!unused.has(key(node))) unused.set(key(node), []);
    unused.get(key(node)).push(node);
  }
  const wanted = [...fresh.childNodes].map((node) => {
    const match = unused.get(key(node))?.shift();
    if (match) patch(match, node);
    return match ?? node;
  });
  for (const nodes of unused.values()) nodes.forEach((node) => node.remove());
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function update(live, html) {
  const focused = document.activeElement;
  const template = document.createElement("template");
  template.innerHTML = html;
  showTimes(template.content);
  patchChildren(live, template.content);
  if (document.activeElement === focused) return;
  // The focused element was moved, which blurs it, or it is gone.
  (focused.isConnected ? focused : byId("main"))?.focus({ preventScroll: true });
}

// Times

let clockOffset = 0; // Ages are measured on the cluster's clock, not on the viewer's.
const clusterNow = () => performance.now() / 1000 + clockOffset;
const setClock = (now) => (clockOffset = Number(now) - performance.now() / 1000);

function span(seconds) {
  const whole = Math.max(0, Math.floor(seconds));
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min`;
  return whole < 172800 ? `${Math.floor(whole / 3600)} h` : `${Math.floor(whole / 86400)} days`;
}

function clock(wall) {
  const date = new Date(wall * 1000);
  if (Number.isNaN(date.getTime())) return "never";
  const two = (...numbers) => numbers.map((each) => String(each).padStart(2, "0"));
  const time = two(date.getHours(), date.getMinutes(), date.getSeconds()).join(":");
  if (Math.abs(clusterNow() - wall) < 43200) return time;
  return `${two(date.getFullYear(), date.getMonth() + 1, date.getDate()).join("-")} ${time.slice(0, 5)}`;
}

function showTimes(within) {
  for (const time of within.querySelectorAll("time")) {
    const { ago, clock: wall } = time.dataset;
    const text = ago ? `${span(clusterNow() - ago)} ago` : clock(Number(wall));
    if (time.textContent !== text) time.textContent = text;
  }
}

// The stream

function follow(live) {
  let source = null;
  let heard = performance.now();
  let opened = heard;
  let trouble = "";
  let health = byId("status").dataset.health;

  function show() {
    const silence = performance.now() - heard;
    if (!trouble && silence > SILENCE_MAX) trouble = "The web process does not respond.";
    const now = trouble ? "STALE" : byId("status").dataset.health;
    root.classList.toggle("disconnected", Boolean(trouble));
    byId("disconnected").hidden = !trouble;
    if (byId("disconnected-why").textContent !== trouble) byId("disconnected-why").textContent = trouble;
    byId("disconnected-age").textContent = `Last update ${span(silence / 1000)} ago; reconnecting.`;
    document.title = `${now === "OK" ? "" : `${now} · `}${live.dataset.title} · clusterd`;
    if (now !== health) byId("announcer").textContent = `Cluster health: ${(health = now)}`;
  }

  function connect() {
    source?.close();
    source = new EventSource(live.dataset.stream ?? location.pathname + location.search);
    opened = performance.now();
    source.addEventListener("page", (event) => update(live, JSON.parse(event.data)));
    source.addEventListener("tick", (event) => {
      setClock(event.data);
      heard = performance.now();
      trouble = "";
      show();
    });
    source.addEventListener("expired", () => location.assign("/login"));
    source.addEventListener("error", async (event) => {
      const wasRefused = event.target.readyState === EventSource.CLOSED;
      event.target.close();
      trouble = "The connection to the web process is lost.";
      show();
      if (!wasRefused) return;
      const answer = await fetch("/status-bar", { redirect: "manual" }).catch(() => null);
      if (answer?.type === "opaqueredirect") location.assign("/login");
      if (answer?.status === 503) trouble = "The daemon does not respond.";
    });
  }

  // The server filters, so the stream is opened again with the new query.
  let typing;
  live.addEventListener("input", (event) => {
    if (event.target.id !== "filter") return;
    clearTimeout(typing);
    typing = setTimeout(() => {
      const query = event.target.value.trim();
      history.replaceState(null, "", query ? `?${new URLSearchParams({ q: query })}` : location.pathname);
      connect();
    }, TYPING_PAUSE);
  });
  live.addEventListener("submit", (event) => {
    if (event.target.id === "filter-form") event.preventDefault();
  });

  // A browser allows six connections to a server, so hidden tabs give theirs up.
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return source?.close();
    if (performance.now() - heard > SILENCE_MAX) trouble = "The tab was in the background.";
    connect();
    show();
  });
  setInterval(() => {
    const waited = performance.now() - Math.max(opened, heard);
    const isClosed = source?.readyState === EventSource.CLOSED;
    if (!document.hidden && waited > (isClosed ? RETRY_PAUSE : 3 * SILENCE_MAX)) connect();
    if (document.hidden) {
      document.title = `${live.dataset.title} · clusterd`; // Its health is not known.
    } else {
      show();
      showTimes(document);
    }
  }, 500);
  setClock(live.dataset.now);
  showTimes(document);
  show();
  if (!document.hidden) connect();
}

// Controls

async function copy(button) {
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code);
  await navigator.clipboard?.writeText(code.textContent);
  if (byId("announcer")) byId("announcer").textContent = "Copied";
}

document.addEventListener("click", (event) => {
  const target = event.target.closest("[data-copy], [data-theme-toggle], [data-dismiss]");
  if (target?.matches("[data-copy]")) copy(target);
  if (target?.matches("[data-theme-toggle]")) {
    const isDark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    storedTheme((root.dataset.theme = isDark ? "light" : "dark"));
  }
  if (target?.matches("[data-dismiss]")) {
    event.preventDefault();
    target.parentElement.remove();
    byId("main")?.focus({ preventScroll: true });
  }
});

document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || !byId("filter") || event.target.matches("input, select")) return;
  event.preventDefault();
  byId("filter").focus();
});

// The code of a login link is in the fragment, which browsers never send to a server or proxy.
function logInWithCode() {
  const form = byId("code-login");
  const code = new URLSearchParams(location.hash.slice(1)).get("code");
  if (!form || !code) return;
  history.replaceState(null, "", location.pathname);
  form.elements.code.value = code;
  form.submit();
}

addEventListener("hashchange", logInWithCode);
addEventListener("DOMContentLoaded", () => {
  logInWithCode();
  if (new URLSearchParams(location.search).has("done")) history.replaceState(null, "", location.pathname);
  const current = document.querySelector(".graph .current");
  if (current) current.closest(".scroll").scrollLeft = current.getBBox().x - 60; // On a narrow screen.
  if (byId("live")) follow(byId("live"));
});
