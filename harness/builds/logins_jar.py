"""Compiles the classes of ``broker_image/logins`` into a jar beside Kafka's.

``python -m harness.builds.logins_jar FOLDER`` does it for the jars in a folder; it needs the standard library only.
"""

import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path
from typing import Final

NAME: Final = "sluice-logins.jar"
SOURCES: Final = sorted((Path(__file__).resolve().parents[2] / "broker_image" / "logins").rglob("*.java"))


def add_to(folder: Path) -> None:
    """Compile against the jars in ``folder``, and put the jar there. The same sources give the same bytes.

    Raises:
        RuntimeError: Java has no compiler, or the sources don't fit this Kafka.
    """
    jars = ":".join(str(jar) for jar in sorted(folder.glob("*.jar")) if jar.name != NAME)
    with tempfile.TemporaryDirectory() as classes:
        # Debian's and Ubuntu's runtimes have the compiler as a module, though without the program javac.
        command = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
        command += ["-source", "25", "-target", "25", "-cp", jars, "-d", classes, *map(str, SOURCES)]
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(
                "compiling broker_image/logins failed. If Java has no module jdk.compiler, install a JDK of Java 25 or"
                f" later:\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
            )
        with zipfile.ZipFile(folder / NAME, "w") as jar:
            for file in sorted(Path(classes).rglob("*.class")):
                jar.writestr(zipfile.ZipInfo(str(file.relative_to(classes))), file.read_bytes())


if __name__ == "__main__":
    add_to(Path(sys.argv[1]))
