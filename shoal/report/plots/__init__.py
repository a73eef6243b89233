"""The statistics and the plots of a sweep, computed from its CSV files."""
