"""The rows, columns, names and single sentences that sections share."""
