"""The search that all engines share: it plays seeds, groups failures, confirms a replay, and shrinks."""
