"""A pull beside skopeo and umoci, a build without changes, and a container of a pulled image."""

from __future__ import annotations

import os
import shutil
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any

from tests.node.images.making import archive, busybox, entry, image
from tests.node.images.registries import publish, real_registry
from tests.node.images.terminal import Terminal

LAYERS, LAYER_BYTES, SMALL_FILES, SMALL_BYTES = 10, 30_000_000, 1_000, 10_000
PULLS, RUNS = 3, 20
BUILD_TARGET_S = 0.5
SAME = 1.05
"""Medians of the same command differ by about so much."""
DOCKERFILE = 'FROM {}\nWORKDIR /app\nCOPY 1 .\nRUN cp 1 copy\nCOPY . .\nENV A=1\nEXPOSE 80\nCMD ["true"]\n'


def layer(number: int) -> bytes:
    """Many small files and a large one, which gzip halves."""
    sizes = [*[SMALL_BYTES] * SMALL_FILES, LAYER_BYTES - SMALL_FILES * SMALL_BYTES]
    return archive(
        *(entry(f"{number}/{at // 20}/{at}", os.urandom(size // 2).hex()) for at, size in enumerate(sizes))
    )


def in_turns(sh: Terminal, count: int, *scripts: str, before: str = "") -> list[float]:
    """The median of each script, in seconds."""

    def timed(script: str) -> float:
        sh(before)
        begun = time.perf_counter()
        sh(script)
        return time.perf_counter() - begun

    rounds = [[timed(script) for script in scripts] for _ in range(count)]
    return [statistics.median(times) for times in zip(*rounds, strict=True)]


def compared(what: str, ours: float, other: float, most: float) -> dict[str, Any]:
    ratio = ours / other
    return {
        "what": what,
        "value": ours,
        "unit": "s",
        "target": f"at most {most:g} x",
        "ok": ratio <= most,
        "baseline": other,
        "ratio": ratio,
    }


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    missing = [name for name in ("skopeo", "umoci", "docker-registry") if not shutil.which(name)]
    assert not missing, f"this measurement needs more programs: sudo apt install {' '.join(missing)}"
    with tempfile.TemporaryDirectory() as folder, real_registry(Path(folder, "registry")) as registry:
        name = publish(image([busybox(), *map(layer, range(LAYERS))]), f"{registry}/large")
        sh = Terminal(Path(folder))
        sh("shoal up -d --hosts 1; docker run --rm alpine true")
        try:
            peer = f"""skopeo --insecure-policy copy --src-tls-verify=false docker://{name} oci:layout:a
                umoci raw unpack {"--rootless" if os.geteuid() else ""} --image layout:a unpacked"""
            fresh = "docker image prune -af; rm -rf layout unpacked; ! ls layers/*/layer-* && sync"
            theirs, ours = in_turns(sh, PULLS, peer, f"docker pull {name}", before=fresh)
            sh("mkdir app; for n in $(seq 100); do head -c 10k /dev/urandom >app/$n; done")
            Path(folder, "app/Dockerfile").write_text(DOCKERFILE.format(name))
            sh("docker build app; sync")
            (build,) = in_turns(sh, RUNS, "docker build -t app app")
            pulled, built_in = in_turns(
                sh, 2 * RUNS, *(f"docker run --rm {one} true" for one in (name, "alpine"))
            )
        finally:
            sh("shoal down")
    rows = [
        compared("docker pull of 300 MB in ten layers, compared with skopeo and umoci", ours, theirs, 1),
        {
            "what": "docker build without changes: 8 steps, 100 files",
            "value": build,
            "unit": "s",
            "target": f"at most {BUILD_TARGET_S}",
            "ok": build <= BUILD_TARGET_S,
        },
        compared("docker run --rm of that image, compared with a built-in one", pulled, built_in, SAME),
    ]
    return {"title": "Images", "rows": rows}
